// The mirror or the sources of a stream, with their lag and its cause, like `leat stream why`.
// SPDX-License-Identifier: Apache-2.0
import { describe } from '../jetstream'
import { useOwnLive } from '../live'
import { Failed } from '../parts'
import { Table } from '../table'
import { count, moment } from '../words'

type Origin = {
  name: string
  api?: string
  filter_subject?: string
  stuck: boolean
  why: string
  fix?: string
  lag: number
  idle_ms: number
  notes: string[]
}

const nameOf = ({ name, filter_subject: filter, api }: Origin) =>
  [name, filter, api && `at ${api}`].filter(Boolean).join(' ')

/** The lag of a source that is stuck is that of its last contact with the origin. */
function lagOf({ stuck, lag, idle_ms: idle }: Origin) {
  if (!stuck) return count(lag)
  return idle < 0 ? 'unknown' : `${count(lag)} as of ${moment(Date.now() - idle)}`
}

function Status({ origin: { stuck, why, fix, notes } }: { origin: Origin }) {
  return (
    <>
      <p class={stuck ? 'warn' : undefined}>{why}</p>
      {notes.map((note) => (
        <p key={note}>Note: {note}.</p>
      ))}
      {fix && <p>Next: {fix}.</p>}
    </>
  )
}

export function Origins({ stream }: { stream: string }) {
  const load = () => describe<{ sources: Origin[] }>(`STREAM.WHY.${stream}`)
  const live = useOwnLive(load, [stream], 5000)
  const origins = live.value.value?.sources
  return (
    <section class="origins" aria-label="Origins">
      <Failed fault={live.fault.value} retry={() => live.now()} />
      {origins && (
        <Table
          items={origins}
          class="spaced"
          columns={[
            ['Copies from', 'name', nameOf],
            ['Lag', 'num', lagOf],
            ['Status', 'apart', (origin) => <Status origin={origin} />],
          ]}
        />
      )}
    </section>
  )
}
