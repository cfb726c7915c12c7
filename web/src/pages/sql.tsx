// SQL over topics and system tables, with a chart for results that suit one.
// SPDX-License-Identifier: Apache-2.0
import { useEffect, useRef, useState } from 'preact/hooks'
import { type Column, Fault, type Result, type Row, query, quoted } from '../api'
import { Chart } from '../chart'
import { Confirm } from '../confirm'
import type { Editor } from '../editor'
import { Decimal } from '../exact'
import { Mark } from '../icons'
import { type Topic, topics, useLive } from '../live'
import { copy, Pick, save } from '../parts'
import { ask, link, place } from '../route'
import { Window } from '../window'
import {
  compareNames,
  count,
  csv,
  isAuxiliary,
  isNumber,
  jsonLines,
  moment,
  number,
  plural,
  size,
  textOf,
} from '../words'
import { isBucket } from './buckets'

const SHOWN_MAX = 10000
/** The first tables of the list show their columns without a click. */
const OPEN_MAX = 2
const DRAW_MS = 100
const EXAMPLE = 'select name, records, size from sys.topics order by size desc'
const SYSTEM = [
  'topics',
  'partitions',
  'settings',
  'groups',
  'lag',
  'connections',
  'users',
  'acls',
  'metrics',
  'history',
  'errors',
  'queries',
  'sources',
]

const isTime = ({ name }: Column, row: Row | undefined) =>
  /time|window|minute|hour|day/i.test(name) &&
  typeof row?.[name] === 'number' &&
  (row[name] as number) > 1e11

const isAmount = (value: unknown) => isNumber(value) || value instanceof Decimal

function shown(column: Column, row: Row) {
  const value = row[column.name]
  if (value === null) return <span class="quiet">null</span>
  if (typeof value === 'number') return isTime(column, row) ? moment(value) : number(value)
  return typeof value === 'bigint' ? number(value) : textOf(value).slice(0, 300)
}

function Plot({ result }: { result: Result }) {
  const [chosen, setChosen] = useState('')
  const { columns, rows: all } = result
  const [first, ...others] = columns
  const numbers = others.filter(({ name }) =>
    all.every((row) => isAmount(row[name]) || row[name] === null),
  )
  if (!first || numbers.length === 0 || all.length < 2 || all.length > 500) return null
  const name = numbers.find((column) => column.name === chosen)?.name ?? numbers[0].name
  // Time runs to the right, whatever the order of the rows.
  const list = isTime(first, all[0])
    ? [...all].sort((a, b) => Number(a[first.name]) - Number(b[first.name]))
    : all
  return (
    <>
      {numbers.length > 1 && (
        <Pick
          label="Chart"
          value={name}
          onPick={setChosen}
          options={numbers.map((column) => [column.name, column.name])}
        />
      )}
      <Chart
        kind="bars"
        label={`${name} by ${first.name}, ${plural(all.length, 'bar')}`}
        at={list.map((row) =>
          isTime(first, row)
            ? Number(row[first.name])
            : (textOf(row[first.name]) || 'null').slice(0, 16),
        )}
        series={[{ name, values: list.map((row) => Number(row[name] ?? 0)) }]}
      />
    </>
  )
}

function Rows({ result }: { result: Result }) {
  const { columns, rows: all } = result
  const hasNumbers = ({ name }: Column) => isAmount(all[0]?.[name])
  return (
    <table class="table">
      <thead>
        <tr>
          {columns.map((column) => (
            <th key={column.name} class={hasNumbers(column) ? 'num' : ''}>
              {column.name}
            </th>
          ))}
        </tr>
      </thead>
      <Window
        items={all}
        height={32}
        columns={columns.length}
        row={(row, index) => (
          <tr key={index}>
            {columns.map((column) => (
              <td key={column.name} class={hasNumbers(column) ? 'num' : 'text'}>
                {shown(column, row)}
              </td>
            ))}
          </tr>
        )}
      />
    </table>
  )
}

const written = (name: string) => (/^[a-z_]\w*$/i.test(name) ? name : quoted(name))
const tableNames = () => [
  ...(topics.value.value ?? []).flatMap(({ name, internal }) => (internal ? [] : written(name))),
  ...SYSTEM.map((name) => `sys.${name}`),
]

/** Each table is asked once during a visit of the page, unless that fails. */
const described = new Map<string, Promise<Column[]>>()
function columnsOf(table: string): Promise<Column[]> {
  const columns =
    described.get(table) ??
    query({ sql: `select * from ${table} limit 0` }).then(
      (found) =>
        found.columns.map(({ name, type }) => ({ name: written(name), type: type.toLowerCase() })),
      () => (described.delete(table), []),
    )
  described.set(table, columns)
  return columns
}

/** The tables and their columns; a click inserts the name. */
function Tables({ insert }: { insert: (text: string) => void }) {
  const list = useLive(topics) ?? []
  const [wanted, setWanted] = useState('')
  const [columns, setColumns] = useState<{ [table: string]: Column[] }>({})
  const open = async (table: string) => {
    const found = await columnsOf(table)
    // The columns that every topic has come last.
    const isCommon = ({ name }: Column) => Number(name.startsWith('_'))
    setColumns((old) => ({ ...old, [table]: found.toSorted((a, b) => isCommon(a) - isCommon(b)) }))
  }
  const item = (name: string, table: string, isOpen = false) => (
    <li key={table}>
      <details open={isOpen} onToggle={(event) => event.currentTarget.open && open(table)}>
        <summary>{name}</summary>
        <ul>
          <li>
            <button type="button" onClick={() => insert(table)}>
              {table}
            </button>
            <span>table</span>
          </li>
          {columns[table]?.map((column) => (
            <li key={column.name}>
              <button type="button" onClick={() => insert(column.name)}>
                {column.name}
              </button>
              <span>{column.type}</span>
            </li>
          ))}
        </ul>
      </details>
    </li>
  )
  const fits = (name: string) => name.toLowerCase().includes(wanted.toLowerCase())
  const rank = (topic: Topic) => (isAuxiliary(topic.name) ? 2 : Number(isBucket(topic)))
  const named = list
    .filter(({ name, internal }) => !internal && fits(name))
    .sort((a, b) => rank(a) - rank(b) || compareNames(a.name, b.name))
  return (
    <aside class="schema" aria-label="Tables">
      <input
        class="input"
        type="search"
        placeholder="Find a table"
        aria-label="Find a table"
        value={wanted}
        onInput={(event) => setWanted(event.currentTarget.value)}
      />
      {named.length > 0 && <h2>Topics</h2>}
      <ul>
        {named
          .slice(0, 200)
          .map(({ name }, index) => item(name, written(name), index < OPEN_MAX && !isAuxiliary(name)))}
      </ul>
      {named.length > 200 && (
        <p class="quiet">{plural(named.length - 200, 'more topic', 'more topics')}</p>
      )}
      <h2>System tables</h2>
      <ul>
        {SYSTEM.filter((name) => fits(`sys.${name}`)).map((name) =>
          item(`sys.${name}`, `sys.${name}`),
        )}
      </ul>
    </aside>
  )
}

function Words({ fault, text }: { fault: Fault; text: string }) {
  const at = fault.offset ?? -1
  const from = text.lastIndexOf('\n', at - 1) + 1
  const line = text.slice(from).split('\n')[0]
  const word = /^\S*/.exec(text.slice(at))?.[0] ?? ''
  return (
    <div class="wrong" role="alert">
      <p class="bad">{fault.message}</p>
      {at >= 0 && word && (
        <pre>
          {line.slice(0, at - from)}
          <u>{word}</u>
          {line.slice(at - from + word.length)}
        </pre>
      )}
    </div>
  )
}

/** Returns the statement without its comments. */
const bare = (sql: string) =>
  sql
    .replace(/('[^']*'|"[^"]*")|--[^\n\r]*|\/\*.*?\*\//gs, (_, quote = ' ') => quote)
    .replace(/[\s;]+$/, '')
    .trim()

const DROP =
  /^drop\s+(materialized\s+view|view|sink|source)\s*(?:if\s+exists\b\s*)?(.+?)(\s+cascade|\s+restrict)?$/is
const isChange = (sql: string) => /^(create|alter|refresh|drop)\b/i.test(bare(sql))

type ConfirmProps = { sql: string; run: (sql: string) => Promise<void>; onClose: () => void }
/** Says what a DROP statement removes, and asks before it runs. */
export function ConfirmStatement({ sql, run, onClose }: ConfirmProps) {
  const [, kind, target, scope = ''] = DROP.exec(bare(sql))!
  const name = target.replace(/^"(.*)"$/s, '$1').replaceAll('""', '"')
  const topic = useLive(topics)?.find((item) => item.name === name)
  const isView = /materialized/i.test(kind)
  return (
    <Confirm
      title={`Drop ${name}?`}
      verb={`Drop ${name}`}
      name={isView ? name : undefined}
      isBad
      run={() => run(sql)}
      onClose={onClose}
    >
      {isView
        ? `The query, its state and the topic ${name} with all its records` +
          `${topic?.size ? ` (${size(topic.size)})` : ''} will be deleted.` +
          (/cascade/i.test(scope) ? ' So will every materialized view that depends on it.' : '')
        : /sink/i.test(kind)
          ? 'The query and its state will be deleted. The records that it wrote remain.'
          : /view/i.test(kind)
            ? 'The definition will be deleted. Views that name it will fail.'
            : 'The declaration will be deleted. The topic and its records remain.'}{' '}
      This cannot be undone.
    </Confirm>
  )
}

/** The confirmation of a CREATE, ALTER or DROP statement. */
const Done = ({ row: { name, kind, action, message } }: { row: Row }) => (
  <p class="wrong" role="status">
    <strong>{String(message)}</strong>{' '}
    {(kind === 'view' || kind === 'sink') && action !== 'dropped' && (
      <a href={link(['queries', String(name)])}>Open the query</a>
    )}
  </p>
)

export function Sql() {
  const asked = place.value.query.q
  const [text, setText] = useState(asked ?? localStorage.getItem('sql') ?? EXAMPLE)
  const [result, setResult] = useState<Result | null>(null)
  const [fault, setFault] = useState<Fault | null>(null)
  const [running, setRunning] = useState<AbortController | null>(null)
  const [isDropping, setDropping] = useState(false)
  const [changed, setChanged] = useState<Row | null>(null)
  const host = useRef<HTMLDivElement>(null)
  const editor = useRef<Editor | null>(null)
  const [runs, setRuns] = useState(0)
  const current = useRef<AbortController | null>(null)
  useEffect(() => () => current.current?.abort(), [])
  const execute = async () => {
    const stop = new AbortController()
    current.current?.abort()
    current.current = stop
    setRunning(stop)
    setFault(null)
    setChanged(null)
    localStorage.setItem('sql', text)
    ask({ q: text })
    const all: Row[] = []
    let timer = 0
    try {
      if (isChange(text)) {
        setResult(null)
        setChanged((await query({ sql: text, signal: stop.signal, isTyped: true })).rows[0])
        topics.now()
        return
      }
      const done = await query({
        sql: text,
        signal: stop.signal,
        isExact: true,
        isTyped: true,
        onRows: (some, columns) => {
          for (const row of some) if (all.length < SHOWN_MAX) all.push(row)
          timer ||= window.setTimeout(() => {
            timer = 0
            if (!stop.signal.aborted) setResult({ columns, rows: [...all], end: null })
          }, DRAW_MS)
          return all.length < SHOWN_MAX
        },
      })
      clearTimeout(timer)
      if (!stop.signal.aborted) setResult({ ...done, rows: all })
    } catch (error) {
      clearTimeout(timer)
      if (!stop.signal.aborted) setFault(error instanceof Fault ? error : new Fault(String(error)))
    } finally {
      if (current.current === stop) setRunning(null)
    }
  }
  const run = () => (DROP.test(bare(text)) ? setDropping(true) : execute())
  const cancel = () => {
    current.current?.abort()
    setRunning(null)
  }
  // The editor's key asks for a run through the state, so that the run has the newest text.
  useEffect(() => void (runs > 0 && run()), [runs])
  useEffect(() => {
    const onRun = () => setRuns((old) => old + 1)
    const options = { text, tables: tableNames, columnsOf, onInput: setText, onRun }
    import('../editor').then(
      ({ openEditor }) => host.current && (editor.current = openEditor(host.current, options)),
      () => setFault(new Fault('The editor could not be loaded. Reload the page.')),
    )
    return () => {
      editor.current?.close()
      described.clear()
    }
  }, [])
  const names = result?.columns.map(({ name }) => name) ?? []
  const exportAll = async (kind: 'csv' | 'jsonl') => {
    const isShown = result!.end || /\bemit\s+changes[\s;]*$/i.test(text)
    const whole = isShown
      ? result!.rows
      : (await query({ sql: text, isExact: true, isTyped: true })).rows
    if (kind === 'csv') save('result.csv', 'text/csv', csv(names, whole))
    else save('result.jsonl', 'application/x-ndjson', jsonLines(whole))
  }
  return (
    <main class="page sqlpage">
      <div class="work">
        <h1 class="sr">SQL</h1>
        <div ref={host} class="editor" />
        <div class="runbar">
          {running ? (
            <button type="button" class="btn" onClick={cancel}>
              Cancel
            </button>
          ) : (
            <button type="button" class="btn main" onClick={run}>
              <Mark name="run" />
              Run <kbd>Ctrl ↵</kbd>
            </button>
          )}
          <span role="status">
            {running ? (
              'Running…'
            ) : result?.end ? (
              <>
                Read {plural(result.end.records, 'record')} in {count(result.end.milliseconds)} ms
              </>
            ) : (
              'Topics are tables, and fields of JSON values are their columns.'
            )}
          </span>
          <span class="end">
            <button
              type="button"
              class="btn bare"
              onClick={() =>
                copy(new URL(link(['sql'], { q: text }), location.href).href, 'Copied the link')
              }
            >
              Copy the link
            </button>
          </span>
        </div>
        {fault && <Words fault={fault} text={text} />}
        {changed && <Done row={changed} />}
        {isDropping && (
          <ConfirmStatement sql={text} run={execute} onClose={() => setDropping(false)} />
        )}
        {result && !fault && (
          <div class="result" tabIndex={0} role="region" aria-label="Result">
            <div class="bar">
              <strong>
                {result.rows.length >= SHOWN_MAX
                  ? `The first ${count(SHOWN_MAX)} rows`
                  : plural(result.rows.length, 'row')}
              </strong>
              <span>
                <button type="button" class="btn bare" onClick={() => exportAll('csv')}>
                  CSV
                </button>
                <button type="button" class="btn bare" onClick={() => exportAll('jsonl')}>
                  JSON Lines
                </button>
              </span>
            </div>
            {result.end?.note && <p class="warn">{result.end.note}</p>}
            {result.end && <Plot result={result} />}
            <Rows result={result} />
          </div>
        )}
      </div>
      <Tables insert={(name) => editor.current?.insert(name)} />
    </main>
  )
}
