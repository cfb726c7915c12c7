// Repair and balancing on the cluster page: the plan and recent actions.
// SPDX-License-Identifier: Apache-2.0
import { nodeName } from '../about'
import { get } from '../api'
import { Live, useLive } from '../live'
import { Failed } from '../parts'
import { Section, Table } from '../table'
import { count, duration, moment, size } from '../words'

type Load = { bytes: number; write_rate: number }
type Node = {
  id: number
  disk_bytes: number
  disk_used_bytes: number
  disk_full_in_ms: number
  before: Load
}
type Move = {
  topic: string
  partition: number
  state?: string
  reason?: string
  from?: number
  to?: number
  size?: number
  copied?: number
  why?: string
  time_ms?: number
}
type Status = {
  mode: string
  requested: boolean
  hold: string
  nodes: Node[]
  planned: Move[]
  planned_count: number
  blocked: Move[]
  blocked_count: number
  actions: Move[]
}

export const repairStatus = new Live(
  async () => JSON.parse(await get('api/v1/cluster/repair')) as Status,
  5000,
)

const MODES: Record<string, string> = {
  off: 'Repair is off.',
  advise: 'Repair only advises: it does not start the planned moves.',
  repair: 'Automatic repair is on.',
  balance: 'Automatic repair and balancing are on.',
}
const REASONS: Record<string, string> = {
  dead: 'The node is dead',
  evacuate: 'The node is leaving',
  rack: 'Two replicas share a rack',
  disk: 'The disk is too full',
  balance: 'The load is uneven',
  preferred: 'The preferred leader is back',
  leaders: 'The leaders are uneven',
}
const BADGES: Record<string, string> = { started: 'on', failed: 'bad', blocked: 'bad', cancelled: 'warn' }

function describe({ reason, from = -1, to }: Move): string {
  if (to === undefined) return '–'
  if (to < 0) return `Remove the replica on ${nodeName(from)}`
  const what = reason === 'preferred' || reason === 'leaders' ? 'Leader' : 'Replica'
  return `${what} from ${nodeName(from)} to ${nodeName(to)}`
}

function State({ move: { state = 'planned', size: total, copied } }: { move: Move }) {
  const percent = total && copied !== undefined && Math.min(99, Math.floor((100 * copied) / total))
  return (
    <span class={`badge ${BADGES[state] ?? ''}`}>
      {typeof percent === 'number' && total ? `${percent}% copied` : state}
    </span>
  )
}

export function Disk({ node }: { node: Node }) {
  if (node.disk_bytes === 0) return <>–</>
  const used = `${Math.round((100 * node.disk_used_bytes) / node.disk_bytes)}% of ${size(node.disk_bytes)}`
  if (node.disk_full_in_ms < 0) return <>{used}</>
  return (
    <strong class="bad">
      {used}, full in {duration(node.disk_full_in_ms)}
    </strong>
  )
}

function summary({ mode, requested, hold, planned_count, blocked_count }: Status): string {
  const balances = requested || mode === 'balance'
  return [
    MODES[mode],
    requested && 'A requested balancing is in progress.',
    balances && hold && `Balancing waits: ${hold}.`,
    planned_count > 0 ? `Planned moves: ${count(planned_count)}.` : 'No move is planned.',
    blocked_count > 0 && `Blocked moves: ${count(blocked_count)}.`,
  ]
    .filter(Boolean)
    .join(' ')
}

export function Repair() {
  const state = useLive(repairStatus)
  // A node that holds no partitions has no planner.
  if (!state)
    return repairStatus.fault.value?.status === 404 ? null : (
      <Failed fault={repairStatus.fault.value} retry={() => repairStatus.now()} />
    )
  const moves = [
    ...state.blocked.map((move) => ({ ...move, state: 'blocked' })),
    ...state.actions.filter((move) => move.state === 'started'),
    ...state.planned,
    ...state.actions.filter((move) => move.state !== 'started'),
  ]
  const reason = (move: Move) => [REASONS[move.reason ?? ''], move.why].filter(Boolean).join('; ')
  return (
    <Section title="Repair and balancing">
      <p>{summary(state)}</p>
      {moves.length > 0 && (
        <div class="across" tabIndex={0} role="group" aria-label="Repair and balancing">
          <Table
            items={moves}
            columns={[
              ['Partition', 'name', (move) => `${move.topic}/${move.partition}`],
              ['State', '', (move) => <State move={move} />],
              ['Move', '', describe],
              ['Reason', 'grow', reason],
              ['Time', 'only-wide', ({ time_ms }) => (time_ms ? moment(time_ms) : '–')],
            ]}
          />
        </div>
      )}
    </Section>
  )
}
