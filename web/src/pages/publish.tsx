// The publish page: writes a Kafka record or a NATS message.
// SPDX-License-Identifier: Apache-2.0
import { useEffect, useState } from 'preact/hooks'
import { about, ownSubject } from '../about'
import { type Bytes, change, Fault } from '../api'
import { editable, headersOf, textHeaders } from '../commands'
import { Choice, Text } from '../confirm'
import { type Topic, topics, useLive } from '../live'
import { Dialog, Failed, Pick } from '../parts'
import { isStream, type Stored } from '../reader'
import { findRecord } from '../record'
import { encodeWith, type Schema, schemaIdOf, schemas } from '../registry'
import { link, place } from '../route'
import { bytesOf, clock, isBytes, plural, textOf } from '../words'

type Draft = {
  via: 'kafka' | 'nats'
  to: string
  /** If empty, the key determines the partition. */
  partition: string
  key: string | Bytes
  headers: string
  /** Stored headers that lines cannot express; a Kafka record gets them instead of the lines. */
  rawHeaders?: Stored['rawHeaders']
  /** null deletes the key. */
  value: string | Bytes | null
  /** The ids of the schemas that encode typed text. Empty: none. Undefined: the topic's own. */
  valueSchema?: string
  keySchema?: string
  /** The name of a Protobuf message. */
  message?: string
}
type Answer = {
  topic?: string
  partition?: number
  offset?: number
  reply?: string
  taken?: boolean
  milliseconds: number
}
type Done = { at: number; to: string; answer: Answer }

const empty: Draft = { via: 'kafka', to: '', partition: '', key: '', headers: '', value: '' }

/** Parses headers from lines of the form "name: value". */
const headerLines = (text: string) =>
  text
    .split('\n')
    .filter((line) => line.trim())
    .map((line) => {
      const at = line.indexOf(':')
      if (at < 1) throw new Fault(`The header ${line} has no name. Use the form name: value.`)
      return `${line.slice(0, at).trim()}:${line.slice(at + 1).trim()}`
    })

/** Returns true if the subject matches the filter, which may contain wildcards. */
export function matches(subject: string, filter: string): boolean {
  const names = subject.split('.')
  const parts = filter.split('.')
  return (
    parts.every((part, at) =>
      part === '>' ? names.length > at : part === '*' ? at < names.length : part === names[at],
    ) &&
    (parts.at(-1) === '>' || parts.length === names.length)
  )
}

/** Returns the topic that has this built-in subject, if any. */
function topicOf(subject: string): string | undefined {
  const [prefix, name, ...rest] = subject.split('.')
  return prefix === about.value.prefix && name && rest.length === 0
    ? name.replaceAll('%2E', '.')
    : undefined
}

/** A JetStream stream accepts messages only on its subjects; a bucket also accepts keys. */
const needsSubject = async (topic: string) => !topic.startsWith('KV_') && (await isStream(topic))

/** Returns the versions of a subject, newest first. */
const versionsOf = (all: Schema[], subject: string) =>
  all.filter((schema) => schema.subject === subject).sort((a, b) => b.version - a.version)

/** Fills in the newest schemas of TOPIC-value and TOPIC-key, unless the user has chosen others. */
function withSchemas(draft: Draft, all: Schema[]): Draft {
  const own = (part: string) =>
    draft.via === 'kafka' ? String(versionsOf(all, `${draft.to}-${part}`)[0]?.id ?? '') : ''
  return {
    ...draft,
    valueSchema: draft.valueSchema ?? own('value'),
    keySchema: draft.keySchema ?? own('key'),
  }
}

async function encoded(draft: Draft): Promise<Draft> {
  const { key, value, keySchema, valueSchema, message } = draft
  return {
    ...draft,
    key: keySchema && key && typeof key === 'string' ? await encodeWith(keySchema, key) : key,
    value:
      valueSchema && typeof value === 'string' ? await encodeWith(valueSchema, value, message) : value,
  }
}

type SchemaChoiceProps = {
  label: string
  all: Schema[]
  value?: string
  onPick: (id: string) => void
}
function SchemaChoice({ label, all, value = '', onPick }: SchemaChoiceProps) {
  // Several subjects may share a schema, and so its id.
  const names = new Map(all.map((one) => [String(one.id), `${one.subject}, version ${one.version}`]))
  return <Choice label={label} value={value} options={[['', 'none'], ...names]} onPick={onPick} />
}

/** Sends the draft. As in the NATS protocol, a message on a topic's subject becomes a record. */
async function send(draft: Draft, waits: boolean, list: Topic[]): Promise<Answer> {
  const started = performance.now()
  const isKafka = draft.via === 'kafka'
  const rawHeaders = isKafka ? draft.rawHeaders : undefined
  const lines = rawHeaders ? [] : headerLines(draft.headers)
  const body = new Blob([bytesOf(draft.value) as BlobPart])
  const bound =
    draft.via === 'nats' &&
    list.find(({ subjects }) =>
      (subjects ?? '').split(/[\s,]+/).some((filter) => filter && matches(draft.to, filter)),
    )
  const isHeard = !!bound && (await needsSubject(bound.name))
  const topic =
    draft.via === 'kafka'
      ? draft.to
      : isHeard
        ? undefined
        : bound
          ? bound.name
          : topicOf(draft.to)
  if (bound && !isHeard) lines.unshift(`Leat-Subject:${draft.to}`)
  const headers = lines.length ? lines.join('\n') : undefined
  const answer =
    topic !== undefined
      ? await change<Answer>(
          'api/v1/publish',
          {
            topic,
            headers,
            hex_headers: rawHeaders
              ?.map(([name, value]) => (value === null ? `${name},` : `${name}:${value},`))
              .join(''),
            partition: (isKafka && draft.partition) || undefined,
            key: (isKafka && draft.key) || undefined,
            delete: draft.value === null ? '1' : undefined,
          },
          body,
        )
      : await change<Answer>(
          'api/v1/publish/nats',
          { subject: draft.to, headers, wait: waits || isHeard ? '1' : undefined },
          body,
        )
  return { ...answer, milliseconds: answer.milliseconds ?? Math.round(performance.now() - started) }
}

function Note({ value }: { value: string }) {
  if (!/^\s*[[{]/.test(value)) return null
  try {
    JSON.parse(value)
    return <span class="quiet">JSON</span>
  } catch (error) {
    return <span class="warn">Not JSON: {(error as Error).message}</span>
  }
}

type KeptProps = { what: string; verb?: string; onChange: () => void }
/** A part of a resent record that is kept unchanged. */
const Kept = ({ what, verb = 'Replace it', onChange }: KeptProps) => (
  <p class="quiet">
    {what}. It will be sent unchanged.{' '}
    <button type="button" class="link" onClick={onChange}>
      {verb}
    </button>
  </p>
)

/** A record to send again. Parts that the form cannot show exactly keep their stored bytes. */
function draftOf(topic: string, item: Stored, isStream: boolean): Draft {
  const key = editable(item.rawKey, item.key)
  return {
    via: isStream ? 'nats' : 'kafka',
    to: isStream ? (item.subject ?? '') : topic,
    partition: String(item.partition),
    key: key === '' ? item.rawKey! : (key ?? ''),
    value: editable(item.rawValue, item.value),
    headers: headersOf(item)
      .map(([name, value]) => `${name}: ${value}`)
      .join('\n'),
    rawHeaders: textHeaders(item) ? undefined : item.rawHeaders,
    valueSchema: '',
    keySchema: '',
  }
}

export function Publish() {
  const { topic = '', record } = place.value.query
  const list = useLive(topics)
  const [typed, setDraft] = useState<Draft>({ ...empty, to: topic })
  const all = useLive(schemas) ?? []
  const draft = withSchemas(typed, all)
  const [isAsking, setAsking] = useState(false)
  /** The resent record, if its value is encoded with a schema. */
  const [decoded, setDecoded] = useState<Stored | null>(null)
  const [waits, setWaits] = useState(false)
  const [fault, setFault] = useState<Fault | null>(null)
  const [done, setDone] = useState<Done[]>([])
  const set = (more: Partial<Draft>) => setDraft((old) => ({ ...old, ...more }))
  useEffect(() => {
    if (topic && record)
      Promise.all([findRecord(topic, record), needsSubject(topic)]).then(
        ([item, isHeard]) => {
          const resent = draftOf(topic, item, isHeard)
          setDraft(resent)
          setDecoded(isBytes(resent.value) && !isBytes(item.value) ? item : null)
        },
        setFault,
      )
  }, [topic, record])
  const isNats = draft.via === 'nats'
  const publish = async () => {
    setAsking(false)
    setFault(null)
    try {
      const answer = await send(await encoded(draft), waits, list ?? [])
      setDone((old) => [{ at: Date.now(), to: draft.to, answer }, ...old].slice(0, 20))
    } catch (error) {
      setFault(error as Fault)
    }
  }
  const confirm = (event?: Event) => {
    event?.preventDefault()
    if (draft.to) setAsking(true)
  }
  if (about.value.read_only)
    return (
      <main class="page">
        <div class="head">
          <div>
            <h1>Publish</h1>
            <p>The console of this server is read-only.</p>
          </div>
        </div>
      </main>
    )
  return (
    <main class="page">
      <div class="head">
        <div>
          <h1>Publish</h1>
          <p>Both protocols share one log, so each can read what the other writes.</p>
        </div>
        <Pick
          label="Write as"
          value={draft.via}
          options={[
            ['kafka', 'Kafka record'],
            ['nats', 'NATS message'],
          ]}
          onPick={(via) =>
            set({
              via: via as Draft['via'],
              to:
                via === 'nats' && list?.some(({ name }) => name === draft.to)
                  ? ownSubject(draft.to)
                  : (topicOf(draft.to) ?? draft.to),
            })
          }
        />
      </div>
      <div class="two">
        <form
          class="publish"
          onSubmit={confirm}
          onKeyDown={(event) => {
            if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) confirm(event)
          }}
        >
          <label>
            {isNats ? 'Subject' : 'Topic'}
            <input
              class="input full"
              required
              list="names"
              spellcheck={false}
              value={draft.to}
              onInput={(event) =>
                set({
                  to: event.currentTarget.value,
                  partition: '',
                  valueSchema: undefined,
                  keySchema: undefined,
                })
              }
            />
          </label>
          <datalist id="names">
            {(list ?? [])
              .filter(({ internal }) => !internal)
              .slice(0, 500)
              .map(({ name }) => (
                <option key={name} value={isNats ? ownSubject(name) : name} />
              ))}
          </datalist>
          {!isNats && (
            <label>
              Partition
              <input
                class="input full"
                type="number"
                min="0"
                max={(list?.find(({ name }) => name === draft.to)?.partitions ?? Infinity) - 1}
                placeholder="chosen by the key"
                value={draft.partition}
                onInput={(event) => set({ partition: event.currentTarget.value })}
              />
            </label>
          )}
          {!isNats && isBytes(draft.key) && (
            <Kept
              what={draft.key.base64 ? 'The key is binary' : 'The key is empty'}
              onChange={() => set({ key: '', partition: '' })}
            />
          )}
          {!isNats && !isBytes(draft.key) && (
            <label>
              Key
              <input
                class="input full"
                placeholder="none"
                spellcheck={false}
                value={draft.key}
                onInput={(event) => set({ key: event.currentTarget.value, partition: '' })}
              />
            </label>
          )}
          {!isNats && !isBytes(draft.key) && versionsOf(all, `${draft.to}-key`).length > 0 && (
            <SchemaChoice
              label="Schema of the key"
              all={all}
              value={draft.keySchema}
              onPick={(keySchema) => set({ keySchema })}
            />
          )}
          {!isNats && draft.rawHeaders ? (
            <Kept
              what="The list of headers is not plain text"
              onChange={() => set({ headers: '', rawHeaders: undefined })}
            />
          ) : (
            <label>
              Headers
              <textarea
                class="input area mono"
                rows={2}
                placeholder="name: value"
                spellcheck={false}
                value={draft.headers}
                onInput={(event) =>
                  set({ headers: event.currentTarget.value, rawHeaders: undefined })
                }
              />
            </label>
          )}
          {all.length > 0 && typeof draft.value === 'string' && (
            <SchemaChoice
              label="Schema"
              all={all}
              value={draft.valueSchema}
              onPick={(valueSchema) => set({ valueSchema, message: '' })}
            />
          )}
          {all.find(({ id }) => String(id) === draft.valueSchema)?.schemaType === 'PROTOBUF' && (
            <Text
              label="Protobuf message"
              value={draft.message ?? ''}
              onInput={(message) => set({ message })}
              placeholder="the first in the schema"
              isOptional
            />
          )}
          {decoded && typeof draft.value === 'string' && !draft.valueSchema && (
            <p class="warn">
              The original value is encoded with a schema. This one is sent as plain text, and
              consumers that expect the schema will fail on it.
            </p>
          )}
          {typeof draft.value !== 'string' ? (
            <Kept
              what={
                draft.value === null
                  ? 'No value: it deletes the key'
                  : `The value is ${decoded ? 'encoded with a schema' : 'binary'}`
              }
              verb={decoded ? 'Edit it as JSON' : undefined}
              onChange={() =>
                set({
                  value: textOf(decoded?.value ?? null),
                  valueSchema: String(schemaIdOf(decoded?.rawValue ?? null) ?? ''),
                })
              }
            />
          ) : (
            <label>
              <span>
                Value <Note value={draft.value} />
              </span>
              <textarea
                class="input area mono"
                rows={10}
                spellcheck={false}
                value={draft.value}
                onInput={(event) => set({ value: event.currentTarget.value })}
              />
            </label>
          )}
          <div class="act">
            <button class="btn main">
              Publish… <kbd>Ctrl ↵</kbd>
            </button>
            {isNats && (
              <label class="check">
                <input type="checkbox" checked={waits} onChange={() => setWaits(!waits)} /> Wait for
                a reply
              </label>
            )}
          </div>
        </form>
        <section aria-label="Results">
          <Failed fault={fault} />
          {done.length === 0 ? (
            <p class="quiet">
              The result appears here: the record's partition and offset, and the write latency.
            </p>
          ) : (
            <ol class="answers">
              {done.map(({ at, to, answer }) => (
                <li key={at}>
                  <span class="quiet">{clock(at)}</span>{' '}
                  {answer.offset !== undefined && answer.topic !== undefined ? (
                    <>
                      <a
                        href={link(['topics', answer.topic], {
                          record: `${answer.partition}/${answer.offset}`,
                        })}
                      >
                        Record {answer.offset}
                      </a>{' '}
                      in partition {answer.partition} of {answer.topic}, on disk after{' '}
                      {answer.milliseconds} ms
                    </>
                  ) : answer.reply !== undefined ? (
                    <>
                      Reply from {to} after {answer.milliseconds} ms: <code>{answer.reply}</code>
                    </>
                  ) : answer.taken ? (
                    <>Sent to the subscribers of {to}</>
                  ) : (
                    <>No subscribers on {to}</>
                  )}
                </li>
              ))}
            </ol>
          )}
        </section>
      </div>
      {isAsking && (
        <Dialog title={`Publish to ${draft.to}?`} onClose={() => setAsking(false)}>
          <p>
            {draft.value === null
              ? 'A tombstone for the key'
              : draft.valueSchema && typeof draft.value === 'string'
                ? `The value, encoded with schema ${draft.valueSchema},`
                : plural(bytesOf(draft.value).length, 'byte')}{' '}
            will be sent to all consumers. Publishing cannot be undone.
          </p>
          <div class="act">
            <button type="button" class="btn" onClick={() => setAsking(false)}>
              Cancel
            </button>
            <button type="button" class="btn main" autofocus onClick={publish}>
              Publish
            </button>
          </div>
        </Dialog>
      )}
    </main>
  )
}
