// The MQTT sessions of an account with their queues, and the queues of shared subscriptions.
// SPDX-License-Identifier: Apache-2.0
import { change, get } from '../api'
import { Action, Confirm } from '../confirm'
import { useOwnLive } from '../live'
import { Empty, Failed, Waiting, say } from '../parts'
import { ask, link, place } from '../route'
import { Facts, PageHead, Section, Table } from '../table'
import { count, duration, moment, plural, size } from '../words'

type Session = {
  client_id: string
  user: string
  version: string
  connected: boolean
  disconnected_ms?: number
  /** Absent if the session never expires. */
  expiry_s?: number
  subscriptions: number
  queued: number
  in_flight: number
  dropping: boolean
  will: boolean
}
type Group = { filter: string; members: number; queued: number }
/** One page of sessions, in the order of their identifiers. Only the first has the groups. */
type Listing = {
  total: number
  retained: number
  message_bytes: number
  sessions: Session[]
  more: boolean
  groups: Group[]
}

const GLOBAL = '$G'

async function read(account: string, after: string): Promise<Listing> {
  const query = `account=${encodeURIComponent(account)}&after=${encodeURIComponent(after)}`
  return JSON.parse(await get(`api/v1/mqtt/sessions?${query}`))
}

const state = ({ connected, disconnected_ms: since = 0 }: Session) =>
  connected ? 'connected' : <span class="quiet">away since {moment(since)}</span>

const queue = ({ queued, dropping }: Session) =>
  dropping ? <span class="bad">{count(queued)}, full</span> : count(queued)

const expiry = ({ expiry_s: seconds }: Session) =>
  seconds === undefined ? 'never' : seconds === 0 ? 'at disconnect' : duration(seconds * 1000)

type DeleteProps = { session: Session; account: string; onDone: () => void }
function Delete({ session, account, onDone }: DeleteProps) {
  const client = session.client_id
  return (
    <Action label="Delete…" name={`Delete ${client}…`} class="btn bare">
      {(close) => (
        <Confirm
          title={`Delete the session ${client}?`}
          verb="Delete"
          isBad
          onClose={close}
          run={async () => {
            await change('api/v1/mqtt/sessions/delete', { account, client }, '')
            say(`Deleted the session ${client}`)
            onDone()
          }}
        >
          Its {plural(session.subscriptions, 'subscription')} and{' '}
          {plural(session.queued + session.in_flight, 'unacknowledged message')} will be deleted.
          {session.connected && ' Its connection closes.'}
          {session.will && ' Its will is published.'}
        </Confirm>
      )}
    </Action>
  )
}

type FieldProps = { label: string; name: string; placeholder: string }
const Field = ({ label, name, placeholder }: FieldProps) => (
  <input
    class="input"
    type="search"
    aria-label={label}
    placeholder={placeholder}
    spellcheck={false}
    value={place.value.query[name] ?? ''}
    onInput={(event) => ask({ [name]: event.currentTarget.value })}
  />
)

type SessionsProps = { listing: Listing; account: string; onChange: () => void }
function Sessions({ listing: { sessions, total, more }, account, onChange }: SessionsProps) {
  if (sessions.length === 0)
    return <Empty title={total === 0 ? 'No sessions in this account' : 'No further sessions'} />
  const next = link(['devices'], { ...place.value.query, after: sessions.at(-1)?.client_id })
  return (
    <>
      {more && (
        <p>
          This page has {count(sessions.length)} of the sessions. <a href={next}>Next page</a>
        </p>
      )}
      <Table
        items={sessions}
        keyOf={({ client_id }) => client_id}
        columns={[
          ['Client', 'grow', ({ client_id }) => client_id],
          ['State', 'only-wide', state],
          ['Queued', 'num', queue],
          ['In flight', 'num', ({ in_flight }) => count(in_flight)],
          ['Subscriptions', 'num only-wide', ({ subscriptions }) => count(subscriptions)],
          ['Expires', 'apart only-large', expiry],
          ['MQTT', 'only-large', ({ version }) => version],
          ['User', 'only-large', ({ user }) => user || <span class="quiet">none</span>],
          [
            '(Delete)',
            'acts',
            (session) => <Delete session={session} account={account} onDone={onChange} />,
          ],
        ]}
      />
    </>
  )
}

export function Devices() {
  const { after = '' } = place.value.query
  const account = place.value.query.account || GLOBAL
  const live = useOwnLive(() => read(account, after), [account, after])
  const listing = live.value.value
  return (
    <main class="page">
      <PageHead
        title={listing ? plural(listing.total, 'session') : 'Devices'}
        about="MQTT clients, and the messages that wait for them."
      />
      <Failed fault={live.fault.value} retry={() => live.now()} />
      <div class="bar">
        <Field label="Begin after this client" name="after" placeholder="Begin after client" />
        <Field label="Account" name="account" placeholder={`Account: ${GLOBAL}`} />
      </div>
      {!listing ? (
        !live.fault.value && <Waiting />
      ) : (
        <>
          <Facts
            items={[
              ['Retained messages', count(listing.retained)],
              ['Queued and retained', size(listing.message_bytes)],
            ]}
          />
          {listing.groups.length > 0 && (
            <Section title="Shared subscriptions">
              <Table
                items={listing.groups}
                columns={[
                  ['Filter', 'grow mono', ({ filter }) => filter],
                  ['Members', 'num', ({ members }) => count(members)],
                  ['Queued', 'num', ({ queued }) => count(queued)],
                ]}
              />
            </Section>
          )}
          <Section title="Sessions">
            <Sessions listing={listing} account={account} onChange={() => live.now()} />
          </Section>
        </>
      )}
    </main>
  )
}
