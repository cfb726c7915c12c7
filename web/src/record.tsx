// The record panel: its value, its origin, the groups that have read it, and export actions.
// SPDX-License-Identifier: Apache-2.0
import { useEffect, useState } from 'preact/hooks'
import { type Bytes, Fault, get, type Row, quoted, rows, type Value } from './api'
import { curlCommand, editable, headersOf, kcatCommand, leatCommand, natsCommand } from './commands'
import { type Json, jsonOf, Tree } from './json'
import { Bare, copy, Failed, Menu, save, say, Tabs } from './parts'
import { COLUMNS, message, type Message, type Stored, WHOLE_MAX } from './reader'
import { schemaIdOf } from './registry'
import { link } from './route'
import { bytesOf, count, fullTime, hex, isBytes, keyText, plural, textOf } from './words'

export async function findRecord(topic: string, id: string): Promise<Stored> {
  const [partition, offset] = id.split('/').map(Number)
  const found = await rows<Row>(
    `select ${COLUMNS}, _value, _time_types, _raw_key, _raw_value, _raw_headers ` +
      `from ${quoted(topic)} where _partition = :partition and _offset = :offset`,
    { partition, offset },
  )
  if (!found.length)
    throw new Fault(`Record ${offset} no longer exists in partition ${partition}.`, 404)
  const [row] = found
  return {
    ...message(topic, row),
    rawKey: row._raw_key as Bytes | null,
    rawValue: row._raw_value as Bytes | null,
    rawHeaders: JSON.parse(row._raw_headers as string),
  }
}

type Reader = { group_name: string; committed: number | null }

function Readers({ topic, item }: { topic: string; item: Message }) {
  const [list, setList] = useState<Reader[]>([])
  useEffect(() => {
    rows<Reader>(
      'select group_name, committed from sys.lag where topic = :topic and partition = :partition',
      { topic, partition: item.partition },
    ).then(setList, () => setList([]))
  }, [topic, item.partition, item.offset])
  if (list.length === 0) return null
  return (
    <>
      <h3>Groups</h3>
      <dl class="pairs">
        {list.map(({ group_name: name, committed }) => (
          <div key={name}>
            <dt>
              <a href={link(['groups', name])}>{name}</a>
            </dt>
            <dd>
              {(committed ?? 0) > item.offset
                ? 'read'
                : `not read yet (${count(item.offset - (committed ?? 0))} to go)`}
            </dd>
          </div>
        ))}
      </dl>
    </>
  )
}

/** Names the schema with which the stored bytes were decoded, if they were. */
function SchemaRow({ label, raw, shown }: { label: string; raw: Bytes | null; shown: Value }) {
  const id = isBytes(shown) || !isBytes(editable(raw, shown)) ? undefined : schemaIdOf(raw)
  const [uses, setUses] = useState<{ subject: string; version: number }[]>([])
  useEffect(() => {
    setUses([])
    if (id !== undefined) get(`schemas/ids/${id}/versions`).then(JSON.parse).then(setUses, () => {})
  }, [id])
  if (id === undefined) return null
  return (
    <div>
      <dt>{label}</dt>
      <dd>
        {uses.slice(0, 3).map(({ subject, version }) => (
          <p key={subject}>
            <a href={link(['schemas', subject], { version })}>{subject}</a>, version {version}
          </p>
        ))}
        id {id}
      </dd>
    </div>
  )
}

function CopyAs({ topic, item }: { topic: string; item: Stored }) {
  const value = editable(item.rawValue, item.value)
  const entry = (label: string, text: () => string, what: string): [string, () => void] => [
    label,
    () => copy(text(), `Copied ${what}`),
  ]
  const nats = () => {
    const command = natsCommand(topic, item)
    if (command) copy(command, 'Copied as nats command')
    else say('NATS headers cannot carry the key or the headers of this record. Use Resend.')
  }
  return (
    <Menu
      icon="copy"
      label="Copy as"
      items={[
        isBytes(value)
          ? entry('Value in Base64', () => value.base64, 'the value in Base64')
          : entry('Value', () => textOf(value), 'the value'),
        ...(isBytes(value) && !isBytes(item.value)
          ? [entry('Decoded value', () => textOf(item.value), 'the decoded value')]
          : []),
        entry('leat', () => leatCommand(topic, item), 'as leat command'),
        entry('kcat', () => kcatCommand(topic, item), 'as kcat command'),
        ['nats', nats],
        entry('curl', () => curlCommand(topic, item), 'as curl command'),
      ]}
    />
  )
}

const RAW_MAX = 100000

/** Truncates long values, because browsers are slow to lay out megabytes of text. */
const Raw = ({ text }: { text: string }) => (
  <>
    <pre class="raw">{text.slice(0, RAW_MAX)}</pre>
    {text.length > RAW_MAX && (
      <p class="quiet">
        Showing the first {count(RAW_MAX)} of {count(text.length)} characters.
      </p>
    )}
  </>
)

type RecordProps = {
  topic: string
  id: string
  known?: Message
  pins: string[]
  onValue: (name: string, value: Json) => void
  onPin: (name: string) => void
  older: () => void
  newer: () => void
  onClose: () => void
}

export function Record({
  topic,
  id,
  known,
  pins,
  onValue,
  onPin,
  older,
  newer,
  onClose,
}: RecordProps) {
  const listed = known && known.size <= WHOLE_MAX ? known : undefined
  const [asked, setAsked] = useState<Stored | null>(null)
  const [fault, setFault] = useState<Fault | null>(null)
  const [view, setView] = useState('')
  useEffect(() => {
    setFault(null)
    let isWanted = true
    findRecord(topic, id).then(
      (found) => isWanted && setAsked(found),
      (error) => isWanted && setFault(error),
    )
    return () => {
      isWanted = false
    }
  }, [topic, id])
  const stored = asked && `${asked.partition}/${asked.offset}` === id ? asked : null
  const item = stored ?? listed
  const json = item ? jsonOf(item.value) : undefined
  const shown = view || (json !== undefined ? 'json' : isBytes(item?.value) ? 'hex' : 'text')
  return (
    <aside class="record" aria-label="Record" tabIndex={0}>
      <header>
        <h2>Record {id.split('/')[1]}</h2>
        <Bare icon="up" label="Record above (K)" onClick={newer} />
        <Bare icon="down" label="Record below (J)" onClick={older} />
        <Bare
          icon="link"
          label="Copy the link to this record (Y)"
          onClick={() => copy(location.href, 'Copied the link')}
        />
        <Bare icon="close" label="Close (Esc)" onClick={onClose} />
      </header>
      <Failed fault={fault} />
      {item && (
        <>
          <p class="quiet">
            Partition {item.partition}, {fullTime(item.time)}, {plural(item.size, 'byte')}
          </p>
          <Tabs
            label="Value as"
            value={shown}
            onPick={setView}
            options={[
              ['json', 'JSON'],
              ['text', 'Text'],
              ['hex', 'Hex'],
            ]}
          />
          {item.value === null ? (
            <p class="quiet">No value: this tombstone deletes the key.</p>
          ) : shown === 'hex' ? (
            stored && <Raw text={hex(stored.rawValue)} />
          ) : shown === 'text' || json === undefined ? (
            <Raw text={textOf(item.value)} />
          ) : (
            <div class="json">
              <Tree
                value={json}
                types={jsonOf(item.timeTypes)}
                onValue={onValue}
                pins={pins}
                onPin={onPin}
              />
            </div>
          )}
          <h3>Key and headers</h3>
          <dl class="pairs">
            <div>
              <dt>key</dt>
              <dd>{item.key === null ? <span class="quiet">none</span> : keyText(item.key)}</dd>
            </div>
            {item.subject !== null && (
              <div>
                <dt>subject</dt>
                <dd>{item.subject}</dd>
              </div>
            )}
            {stored && <SchemaRow label="schema" raw={stored.rawValue} shown={stored.value} />}
            {stored && <SchemaRow label="key schema" raw={stored.rawKey} shown={stored.key} />}
            {headersOf(item).map(([name, value], index) => (
              <div key={index}>
                <dt>{name}</dt>
                <dd>{value}</dd>
              </div>
            ))}
          </dl>
          <Readers topic={topic} item={item} />
          <div class="act">
            <a class="btn" href={link(['publish'], { topic, record: id })}>
              Resend…
            </a>
            {stored && <CopyAs topic={topic} item={stored} />}
            {stored?.rawValue && (
              <button
                type="button"
                class="btn"
                onClick={() =>
                  save(
                    `${topic}-${id.replace('/', '-')}`,
                    'application/octet-stream',
                    bytesOf(stored.rawValue),
                  )
                }
              >
                Download
              </button>
            )}
          </div>
        </>
      )}
    </aside>
  )
}
