// The newest changes and refusals in the audit log, with their users.
// SPDX-License-Identifier: Apache-2.0
import { rows } from '../api'
import { topics, useLive, useOwnLive } from '../live'
import { Empty, Waiting } from '../parts'
import { ask, link, place } from '../route'
import { Loaded, PageHead, Table } from '../table'
import { count, moment } from '../words'

const TOPIC = '__audit_log'
const SHOWN_MAX = 200
/** A search may read the whole log, so it is repeated less often. */
const SEARCH_PAUSE_MS = 30000

const PLACED = ['event', 'action', 'operation', 'principal', 'name']

type Fields = Record<string, unknown>
type Entry = { offset: number; time: number; fields: Fields }

async function read(text: string): Promise<Entry[]> {
  const found = await rows<{ _offset: number; _timestamp: number; _value: string }>(
    `select _offset, _timestamp, _value from ${TOPIC} ` +
      `where instr(lower(_value), lower(:text)) > 0 order by _offset desc limit ${SHOWN_MAX}`,
    { text: text || '{' },
  )
  return found.map((row) => ({
    offset: row._offset,
    time: row._timestamp,
    fields: JSON.parse(row._value),
  }))
}

const shown = (value: unknown) => (typeof value === 'string' ? value : JSON.stringify(value))

function what({ action, event, operation }: Fields) {
  if (event === 'refusal') return <span class="bad">refused {shown(operation ?? '')}</span>
  return (
    <>
      {shown(action ?? operation ?? event)}
      {event === 'request' && <span class="quiet"> requested</span>}
    </>
  )
}

/** Every field that has no column is shown here, so that none is lost. */
function details(fields: Fields) {
  const { name } = fields
  const others = Object.entries(fields).filter(([key]) => !PLACED.includes(key))
  return (
    <>
      {name !== undefined && <b>{shown(name)} </b>}
      {others.map(([key, value]) => (
        <span key={key}>
          <span class="quiet">{key}</span> {shown(value)}{' '}
        </span>
      ))}
    </>
  )
}

function Events() {
  const { text = '' } = place.value.query
  const live = useOwnLive(() => read(text), [text], text ? SEARCH_PAUSE_MS : undefined)
  return (
    <>
      <div class="bar">
        <input
          class="input"
          type="search"
          aria-label="Search the events"
          placeholder="User, action or name, then Enter"
          spellcheck={false}
          defaultValue={text}
          onChange={(event) => ask({ text: event.currentTarget.value })}
        />
        <a href={link(['topics', TOPIC])}>All records</a>
      </div>
      <Loaded live={live} empty="No matching events">
        {(entries) => (
          <Table
            class="tall audit"
            items={entries}
            keyOf={({ offset }) => offset}
            columns={[
              ['Time', 'wraps', ({ time }) => moment(time)],
              ['User', 'wraps', ({ fields }) => shown(fields.principal ?? '').replace(/^User:/, '')],
              ['Action', 'wraps', ({ fields }) => what(fields)],
              ['Details', 'grow', ({ fields }) => details(fields)],
            ]}
          />
        )}
      </Loaded>
    </>
  )
}

export function Audit() {
  const list = useLive(topics)
  return (
    <main class="page">
      <PageHead
        title="Audit log"
        about={`Changes and refused requests. The newest ${count(SHOWN_MAX)} matches are shown.`}
      />
      {!list ? (
        <Waiting />
      ) : list.some(({ name }) => name === TOPIC) ? (
        <Events />
      ) : (
        <Empty title="No audit events">
          <p>
            The server records them if clients must log in, or if <code>leat.audit.log</code> is set.
            Reading them needs READ on the topic <code>{TOPIC}</code>.
          </p>
        </Empty>
      )}
    </main>
  )
}
