// One key-value bucket: its keys, the history of each, and changes as NATS clients see them.
// SPDX-License-Identifier: Apache-2.0
import { useEffect, useState } from 'preact/hooks'
import { about } from '../about'
import { change, Fault, type Row, quoted, rows } from '../api'
import { Confirm, Form, Text } from '../confirm'
import { Fields, jsonOf } from '../json'
import { Command, Empty, Failed, say, Waiting } from '../parts'
import { ask, link, place } from '../route'
import { count, moment, plural, shell, textOf } from '../words'
import { Window } from '../window'
import { KEYS } from './buckets'

const SHOWN_MAX = 10000

/** SQLite takes the other columns from the row with the greatest offset. */
const newest = (topic: string) =>
  `select _key, max(_offset) as _offset, _timestamp, substr(_value, 1, 2000) as _value ` +
  `from ${quoted(topic)} where _key is not null group by _key order by _key limit ${SHOWN_MAX}`

/** Omits revisions removed by a limit or a purge, which may remain in the log for a while. */
async function historyOf(topic: string, key: string): Promise<Row[]> {
  const [setting] = await rows<{ value: string }>(
    "select value from sys.settings where topic = :topic and name = 'nats.stream'",
    { topic },
  )
  const { max_msgs_per_subject: kept = 1 } = setting ? JSON.parse(setting.value) : {}
  const list = await rows<Row>(
    `select _offset, _timestamp, _value, _headers from ${quoted(topic)} where _key = :key ` +
      `order by _offset desc limit ${kept > 0 ? Number(kept) : SHOWN_MAX}`,
    { key },
  )
  const purge = list.findIndex((row) => operationOf(row) === 'purged')
  return purge < 0 ? list : list.slice(0, purge + 1)
}

function operationOf({ _value: value, _headers: headers }: Row): string {
  if (value !== null) return 'put'
  const found = jsonOf(headers) as Record<string, string> | undefined
  return found?.['KV-Operation'] === 'PURGE' ? 'purged' : 'deleted'
}

type PutProps = { topic: string; known?: string; onDone: () => void; onClose: () => void }
function Put({ topic, known, onDone, onClose }: PutProps) {
  const [key, setKey] = useState(known ?? '')
  const [value, setValue] = useState('')
  const put = async () => {
    await change('api/v1/publish', { topic, key }, value)
    say(`Updated ${key}`)
    onDone()
  }
  return (
    <Form
      title={known === undefined ? 'Put a key' : `Put ${known}`}
      verb="Put"
      run={put}
      onClose={onClose}
    >
      {known === undefined && <Text label="Key" value={key} onInput={setKey} isFirst />}
      <label>
        Value
        <textarea
          class="input area mono"
          rows={6}
          spellcheck={false}
          value={value}
          onInput={(event) => setValue(event.currentTarget.value)}
        />
      </label>
    </Form>
  )
}

type KeyProps = { bucket: string; name: string; version: number; onDone: () => void }
/** The history of a key, newest first. */
function Key({ bucket, name, version, onDone }: KeyProps) {
  const topic = KEYS + bucket
  const [list, setList] = useState<Row[] | null>(null)
  const [fault, setFault] = useState<Fault | null>(null)
  const [asked, setAsked] = useState<'put' | 'delete' | null>(null)
  useEffect(() => {
    historyOf(topic, name).then(setList, setFault)
  }, [topic, name, version])
  const isThere = list && list.length > 0 && list[0]._value !== null
  return (
    <section class="sect" aria-label={`History of ${name}`}>
      <header>
        <h2>{name}</h2>
        {!about.value.read_only && (
          <div class="act">
            <button type="button" class="btn" onClick={() => setAsked('put')}>
              Put…
            </button>{' '}
            {isThere && (
              <button type="button" class="btn" onClick={() => setAsked('delete')}>
                Delete…
              </button>
            )}
          </div>
        )}
      </header>
      <Failed fault={fault} />
      {!list ? (
        !fault && <Waiting />
      ) : list.length === 0 ? (
        <Empty title={`Key ${name} does not exist`} />
      ) : (
        <table class="table">
          <thead>
            <tr>
              <th class="num">Revision</th>
              <th>Operation</th>
              <th class="grow">Value</th>
              <th class="only-wide">Written</th>
            </tr>
          </thead>
          <tbody>
            {list.map((row) => (
              <tr key={row._offset as number}>
                <td class="num">
                  <a href={link(['topics', topic], { record: `0/${row._offset}` })}>
                    {count((row._offset as number) + 1)}
                  </a>
                </td>
                <td>{operationOf(row)}</td>
                <td class="grow mono">{textOf(row._value)}</td>
                <td class="only-wide">{moment(row._timestamp as number)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      <Command text={`nats kv history ${shell(bucket)} ${shell(name)}`} />
      {asked === 'put' && (
        <Put topic={topic} known={name} onDone={onDone} onClose={() => setAsked(null)} />
      )}
      {asked === 'delete' && (
        <Confirm
          title={`Delete ${name}?`}
          verb="Delete"
          isBad
          onClose={() => setAsked(null)}
          run={async () => {
            await change('api/v1/publish', { topic, key: name, delete: '1' }, '')
            say(`Deleted ${name}`)
            onDone()
          }}
        >
          Readers of {bucket} will see the key as deleted. Its history is kept.
        </Confirm>
      )}
    </section>
  )
}

export function Bucket({ bucket }: { bucket: string }) {
  const topic = KEYS + bucket
  const { q = '', key } = place.value.query
  const [version, setVersion] = useState(0)
  const [list, setList] = useState<Row[] | null>(null)
  const [fault, setFault] = useState<Fault | null>(null)
  const [isPutting, setPutting] = useState(false)
  const renew = () => setVersion((old) => old + 1)
  useEffect(() => {
    const stop = new AbortController()
    setFault(null)
    rows<Row>(newest(topic), undefined, stop.signal).then(
      setList,
      (error) => !stop.signal.aborted && setFault(error),
    )
    return () => stop.abort()
  }, [topic, version])
  const there = list?.filter(({ _value }) => _value !== null) ?? []
  const shown = there.filter(({ _key }) => textOf(_key).toLowerCase().includes(q.toLowerCase()))
  return (
    <main class="page">
      <div class="head">
        <div>
          <div class="title">
            <a href="#/buckets">Buckets</a>
            <span aria-hidden="true">/</span>
            <h1>{bucket}</h1>
          </div>
          <p>
            The topic <a href={link(['topics', topic])}>{topic}</a> stores every change.
          </p>
        </div>
        {!about.value.read_only && (
          <button type="button" class="btn main" onClick={() => setPutting(true)}>
            Put a key…
          </button>
        )}
      </div>
      {key && <Key key={key} bucket={bucket} name={key} version={version} onDone={renew} />}
      <Failed fault={fault} retry={renew} />
      {!list ? (
        !fault && <Waiting />
      ) : there.length === 0 ? (
        <Empty title="The bucket is empty" />
      ) : (
        <>
          <div class="bar">
            <input
              class="input"
              type="search"
              placeholder="Key"
              aria-label="Find a key"
              spellcheck={false}
              value={q}
              onInput={(event) => ask({ q: event.currentTarget.value })}
            />
            <span class="quiet">
              {list.length === SHOWN_MAX
                ? `The first ${count(SHOWN_MAX)} keys`
                : plural(there.length, 'key')}
            </span>
          </div>
          <table class="table">
            <thead>
              <tr>
                <th>Key</th>
                <th class="grow">Value</th>
                <th class="num">Revision</th>
                <th class="only-wide">Written</th>
              </tr>
            </thead>
            <Window
              items={shown}
              height={32}
              columns={4}
              row={(row) => (
                <tr key={textOf(row._key)}>
                  <td class="key">
                    <a href={link(['buckets', bucket], { q, key: textOf(row._key) })}>
                      {textOf(row._key)}
                    </a>
                  </td>
                  <td class="grow mono">
                    <Fields value={row._value} without={[]} />
                  </td>
                  <td class="num">{count((row._offset as number) + 1)}</td>
                  <td class="only-wide">{moment(row._timestamp as number)}</td>
                </tr>
              )}
            />
          </table>
        </>
      )}
      {isPutting && <Put topic={topic} onDone={renew} onClose={() => setPutting(false)} />}
    </main>
  )
}
