// The record browser of a topic: search, inspect and export records.
// SPDX-License-Identifier: Apache-2.0
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { Fault, query, quoted, type Row, rows } from '../api'
import { Mark } from '../icons'
import { isTree, brief, Fields, jsonOf, member, type Json } from '../json'
import { isWriting } from '../keys'
import { copy, Empty, Failed, Menu, save, Waiting } from '../parts'
import { KEPT_MAX, type Message, Reader, type Start, WHOLE_MAX } from '../reader'
import { findRecord, Record } from '../record'
import { River } from '../river'
import { ask, go, link, place } from '../route'
import { count, csv, isNumber, jsonLines, keyFilter, keyText, moment, plural, zone } from '../words'
import { Window } from '../window'
import { TopicHead, useIsStream } from './topic'

const idOf = ({ partition, offset }: Message) => `${partition}/${offset}`

function startOf(text: string | undefined): Start {
  const [kind, ...rest] = (text ?? 'newest').split(':')
  const at = rest.join(':')
  if (kind === 'time' || kind === 'offset') return { kind, at: Number(at) || 0 }
  if (kind === 'group') return { kind, name: at }
  return { kind: kind === 'oldest' ? 'oldest' : 'newest' }
}

/** An input that updates a query parameter when its value is committed. */
export function Question({
  name,
  label,
  mono,
  list,
  type = 'text',
}: {
  name: string
  label: string
  mono?: boolean
  list?: string
  type?: 'text' | 'number'
}) {
  return (
    <label class={`field of-${name}`}>
      <span>{label}</span>
      <input
        class={mono ? 'mono' : ''}
        type={type}
        placeholder="any"
        spellcheck={false}
        autocomplete="off"
        list={list}
        value={place.value.query[name] ?? ''}
        onChange={(event) => ask({ [name]: event.currentTarget.value.trim(), record: null })}
      />
    </label>
  )
}

const local = (ms: number) =>
  new Date(ms - new Date(ms).getTimezoneOffset() * 60000).toISOString().slice(0, 19)

function From({ topic }: { topic: string }) {
  const text = place.value.query.from ?? 'newest'
  const start = startOf(text)
  const [groups, setGroups] = useState<string[]>([])
  useEffect(() => {
    rows<{ group_name: string }>(
      'select distinct group_name from sys.lag where topic = :topic order by 1',
      { topic },
    ).then(
      (list) => setGroups(list.map((row) => row.group_name)),
      () => {},
    )
  }, [topic])
  const choose = (value: string) => {
    const from =
      value === 'time' ? `time:${Date.now() - 3600000}` : value === 'offset' ? 'offset:0' : value
    ask({ from: from === 'newest' ? null : from, record: null })
  }
  return (
    <>
      <label class="field of-from">
        <span>From</span>
        <select
          value={start.kind === 'group' ? text : start.kind}
          onChange={(event) => choose(event.currentTarget.value)}
        >
          <option value="newest">newest</option>
          <option value="oldest">oldest</option>
          <option value="time">a time</option>
          <option value="offset">an offset</option>
          {groups.map((name) => (
            <option key={name} value={`group:${name}`}>
              position of group {name}
            </option>
          ))}
        </select>
      </label>
      {start.kind === 'time' && (
        <label class="field of-at">
          <span class="sr">Time</span>
          <input
            type="datetime-local"
            step="1"
            value={local(start.at)}
            onChange={(event) =>
              event.currentTarget.value &&
              ask({ from: `time:${new Date(event.currentTarget.value).getTime()}`, record: null })
            }
          />
        </label>
      )}
      {start.kind === 'offset' && (
        <label class="field of-at">
          <span class="sr">Offset</span>
          <input
            type="number"
            min="0"
            value={start.at}
            onChange={(event) => ask({ from: `offset:${event.currentTarget.value}`, record: null })}
          />
        </label>
      )}
    </>
  )
}

type Progress = { reader: Reader | null; isBusy: boolean; fault: Fault | null; drawn: number }

/** Reads the records that the URL selects; more() reads the next page. */
function useReader(topic: string, questions: string) {
  const [state, setState] = useState<Progress>({
    reader: null,
    isBusy: true,
    fault: null,
    drawn: 0,
  })
  const go = async (reader: Reader, step: (onStep: () => void) => Promise<void>) => {
    const show = (more: Partial<Progress>) =>
      !reader.signal.aborted &&
      setState((old) => ({ ...old, reader, ...more, drawn: old.drawn + 1 }))
    show({ isBusy: true, fault: null })
    try {
      await step(() => show({}))
      show({ isBusy: false })
    } catch (error) {
      show({ isBusy: false, fault: error instanceof Fault ? error : new Fault(String(error)) })
    }
  }
  const restart = useRef(() => {})
  useEffect(() => {
    let stop = new AbortController()
    restart.current = () => {
      stop.abort()
      stop = new AbortController()
      const { partition, key, where, text, from } = JSON.parse(questions)
      const filter = { partition: partition ? Number(partition) : undefined, key, where, text }
      const reader = new Reader(topic, filter, startOf(from), stop.signal)
      go(reader, async (onStep) => {
        await reader.open()
        await reader.more(onStep)
      })
    }
    restart.current()
    return () => stop.abort()
  }, [topic, questions])
  const more = () => state.reader && go(state.reader, (onStep) => state.reader!.more(onStep))
  return { ...state, more, restart: () => restart.current() }
}

/** Polls once a second for new records, and puts them on top. */
function useFollow(reader: Reader | null, isOn: boolean) {
  const [news, setNews] = useState<{ list: Message[]; all: number; shown: number }>({
    list: [],
    all: 0,
    shown: 0,
  })
  const [fault, setFault] = useState<Fault | null>(null)
  useEffect(() => setNews({ list: [], all: 0, shown: 0 }), [reader])
  useEffect(() => {
    if (!isOn || !reader) return
    let timer = 0
    const look = async () => {
      try {
        const { fresh, all } = document.hidden ? { fresh: [], all: 0 } : await reader.follow()
        if (reader.signal.aborted || timer < 0) return
        if (fresh.length)
          setNews((old) => ({
            list: [...fresh, ...old.list].slice(0, KEPT_MAX),
            all,
            shown: fresh.length,
          }))
        setFault(null)
      } catch (error) {
        if (!reader.signal.aborted)
          setFault(error instanceof Fault ? error : new Fault(String(error)))
      }
      if (timer >= 0) timer = window.setTimeout(look, 1000)
    }
    look()
    return () => {
      clearTimeout(timer)
      timer = -1
    }
  }, [reader, isOn])
  return { ...news, fault }
}

/** Saves the listed records to a file, with their complete values. */
async function saveAll(topic: string, list: Message[], kind: 'csv' | 'jsonl') {
  const all: Row[] = []
  for (const item of list) {
    const whole = item.size > WHOLE_MAX ? await findRecord(topic, idOf(item)) : item
    const { partition, offset, time, key, value, headers, subject } = whole
    all.push({ partition, offset, time, key, value, headers, subject })
  }
  if (kind === 'csv') save(`${topic}.csv`, 'text/csv', csv(Object.keys(all[0]), all))
  else save(`${topic}.jsonl`, 'application/x-ndjson', jsonLines(all))
}

function Found({
  list,
  reader,
  isBusy,
  more,
  news,
}: {
  list: Message[]
  reader: Reader
  isBusy: boolean
  more: () => void
  news: { list: Message[]; all: number; shown: number }
}) {
  const { found, read, isWhole, isForward, isFiltered } = reader
  const last = found.at(-1)
  const to = isWhole ? '' : last ? `, ${isForward ? 'up' : 'back'} to ${moment(last.time)}` : ''
  const words = isForward ? 'first' : 'newest'
  return (
    <div class="found">
      <span role="status">
        {isFiltered ? (
          <>
            <strong>
              {count(found.length)} {found.length === 1 ? 'match' : 'matches'}
            </strong>{' '}
            in {isWhole ? 'all' : `the ${words}`} {plural(read, 'record')}
            {to}
          </>
        ) : (
          <>
            <strong>{plural(found.length + news.list.length, 'record')}</strong>
            {isWhole ? ' in total' : to}
          </>
        )}
        {news.all > news.shown &&
          news.shown > 0 &&
          !isFiltered &&
          `. Following: showing 1 in ${count(Math.ceil(news.all / news.shown))} records`}
      </span>
      {reader.note && <span class="warn">{reader.note}</span>}
      {isBusy ? (
        <span>Searching…</span>
      ) : (
        !isWhole &&
        found.length < KEPT_MAX && (
          <button type="button" class="link" onClick={more}>
            {isForward ? 'Search further' : 'Search further back'}
          </button>
        )
      )}
      {list.length > 0 && (
        <span class="files">
          <Menu
            icon="download"
            label="Download"
            class="bare"
            items={[
              ['JSON Lines', () => saveAll(reader.topic, list, 'jsonl')],
              ['CSV', () => saveAll(reader.topic, list, 'csv')],
            ]}
          />
        </span>
      )}
    </div>
  )
}

/** Returns the topic's column names, as suggestions for the condition. */
function useColumns(topic: string) {
  const [names, setNames] = useState<string[]>([])
  useEffect(() => {
    query({ sql: `select * from ${quoted(topic)} limit 0` }).then(
      ({ columns }) => setNames(columns.map(({ name }) => name)),
      () => {},
    )
  }, [topic])
  return names
}

/** Formats an SQL literal. Unsigned 64-bit integers of 2^63 and above are strings in SQL. */
const literal = (value: Json) =>
  typeof value === 'string' || (typeof value === 'bigint' && value >> 63n === 1n)
    ? `'${String(value).replaceAll("'", "''")}'`
    : String(value)

export function Messages({ name }: { name: string }) {
  const { query: asked } = place.value
  const { partition, key, where, text, from, record, follow, pin } = asked
  const questions = JSON.stringify({ partition, key, where, text, from })
  const { reader, isBusy, fault, more, restart, drawn } = useReader(name, questions)
  const isFollowing = !!follow && !reader?.isForward
  const news = useFollow(reader, isFollowing)
  const columns = useColumns(name)
  const isOfStream = useIsStream(name)
  const pins = pin ? pin.split(',') : []
  const list = useMemo(
    () => [...news.list, ...(reader?.found ?? [])].slice(0, KEPT_MAX),
    [news.list, reader, drawn],
  )
  const at = list.findIndex((item) => idOf(item) === record)
  const address = (item?: Message) =>
    link(['topics', name], { ...asked, record: item && idOf(item) })
  const open = (index: number) => {
    const item = list[Math.min(Math.max(index, 0), list.length - 1)]
    if (item) ask({ record: idOf(item) })
  }
  const narrow = (field: string, value: Json) => {
    const condition = `${/^[a-z_]\w*$/i.test(field) ? field : quoted(field)} ${value === null ? 'is null' : `= ${literal(value)}`}`
    ask({ where: where ? `${where} and ${condition}` : condition })
  }
  const toggle = () => ask({ follow: isFollowing ? null : 1, from: null })
  // Rebind synchronously with each render, so that the next key acts on the record now open.
  useLayoutEffect(() => {
    const press = (event: KeyboardEvent) => {
      if (isWriting(event)) return
      const steps: { [key: string]: () => void } = {
        j: () => open(at + 1),
        k: () => open(at - 1),
        ' ': toggle,
        Escape: () => ask({ record: null }),
        f: () => list[at]?.key != null && ask(keyFilter(list[at].key)),
        y: () => copy(location.href, 'Copied the link'),
        r: () => list[at] && go(link(['publish'], { topic: name, record: idOf(list[at]) })),
      }
      if (
        !steps[event.key] ||
        (event.key === ' ' && (event.target as Element).closest('button, a, summary'))
      )
        return
      steps[event.key]()
      event.preventDefault()
    }
    addEventListener('keydown', press, { capture: true })
    return () => removeEventListener('keydown', press, { capture: true })
  })
  const hasNats = list.some(({ subject }) => subject !== null)
  return (
    <main class={`page browse ${record ? '' : 'alone'}`}>
      <div class="list">
        <TopicHead name={name}>
          <a class="btn" href={link(['publish'], { topic: name })}>
            Publish
          </a>
        </TopicHead>
        <form class="query" aria-label="Filter" onSubmit={(event) => event.preventDefault()}>
          <From topic={name} />
          <Question name="partition" label="Partition" type="number" />
          <Question name="key" label="Key" />
          <Question name="text" label="Search" />
          <Question name="where" label="Where" mono list="columns" />
          <datalist id="columns">
            {columns.map((column) => (
              <option key={column} value={`${column} = `} />
            ))}
          </datalist>
          <button type="button" class="btn" aria-pressed={isFollowing} onClick={toggle}>
            <Mark name={isFollowing ? 'pause' : 'follow'} />
            {isFollowing ? 'Pause' : 'Follow'}
          </button>
        </form>
        {drawn > 1 && <River topic={name} />}
        <Failed fault={fault ?? news.fault} retry={restart} />
        {fault && where && /^[^=<>()']+$/.test(where) && (
          <p class="found">
            <button type="button" class="link" onClick={() => ask({ where: null, text: where })}>
              Search for the text {where}
            </button>
          </p>
        )}
        {reader && !fault && <Found list={list} reader={reader} isBusy={isBusy} more={more} news={news} />}
        {list.length === 0 ? (
          isBusy ? (
            <Waiting />
          ) : (
            !fault && (
              <Empty
                title={
                  where || key || text
                    ? `No match in ${plural(reader?.read ?? 0, 'record')}`
                    : 'No records here'
                }
              >
                {!where && !key && !text && (
                  <p>No records were written after the selected position, or they were deleted.</p>
                )}
              </Empty>
            )
          )
        ) : (
          <div class="rows" tabIndex={0} role="region" aria-label="Records">
            <table class="table">
              <thead>
                <tr>
                  <th>Time ({zone()})</th>
                  <th class="num only-wide">
                    <abbr title="Partition">P</abbr>
                  </th>
                  <th class="num only-wide">Offset</th>
                  {isOfStream && <th class="num only-wide">Sequence</th>}
                  <th>{isOfStream && !name.startsWith('KV_') ? 'Subject' : 'Key'}</th>
                  {hasNats && <th class="only-wide">Via</th>}
                  {pins.map((field) => (
                    <th key={field}>
                      <code>{field}</code>
                    </th>
                  ))}
                  <th class="grow">Value</th>
                </tr>
              </thead>
              <Window
                items={list}
                height={28}
                columns={8 + pins.length}
                row={(item) => {
                  const json = pins.length ? jsonOf(item.value) : undefined
                  const fields = isTree(json) && !Array.isArray(json) ? json : {}
                  const types = pins.length ? jsonOf(item.timeTypes) : undefined
                  return (
                    <tr
                      key={idOf(item)}
                      aria-selected={idOf(item) === record}
                      onClick={() => go(address(item))}
                    >
                      <td>
                        <a href={address(item)}>{moment(item.time)}</a>
                      </td>
                      <td class="num only-wide">{item.partition}</td>
                      <td class="num only-wide">{item.offset}</td>
                      {isOfStream && <td class="num only-wide">{item.offset + 1}</td>}
                      <td class="key">
                        {item.key === null ? (
                          <span class="quiet">–</span>
                        ) : (
                          keyText(item.key).slice(0, 60)
                        )}
                      </td>
                      {hasNats && (
                        <td class="only-wide">
                          {item.subject !== null && <span class="via nats">NATS</span>}
                        </td>
                      )}
                      {pins.map((field) => (
                        <td key={field} class={isNumber(fields[field]) ? 'num' : ''}>
                          {brief(fields[field], member(types, field)).slice(0, 40)}
                        </td>
                      ))}
                      <td class="grow mono">
                        <Fields value={item.value} timeTypes={item.timeTypes} without={pins} />
                      </td>
                    </tr>
                  )
                }}
              />
            </table>
          </div>
        )}
      </div>
      {record && (
        <Record
          topic={name}
          id={record}
          known={list[at]}
          pins={pins}
          onValue={narrow}
          onPin={(field) =>
            ask({
              pin: (pins.includes(field)
                ? pins.filter((one) => one !== field)
                : [...pins, field]
              ).join(','),
            })
          }
          older={() => open(at + 1)}
          newer={() => open(at - 1)}
          onClose={() => ask({ record: null })}
        />
      )}
    </main>
  )
}
