// The problems of a cluster, read from its metrics.
// SPDX-License-Identifier: Apache-2.0
import { rows } from './api'
import { Live } from './live'
import { plural } from './words'

export type Trouble = { title: string; words: string; isBad: boolean }
type Metric = { name: string; value: number }

/** A condition for sys.metrics that selects what troublesOf() reads. */
export const TROUBLE_METRICS = "(name glob 'leat_cluster_*' or name glob 'leat_partitions_*')"

const are = (n: number, noun: string) => `${plural(n, noun)} ${n === 1 ? 'is' : 'are'}`
const have = (n: number, noun: string) => `${plural(n, noun)} ${n === 1 ? 'has' : 'have'}`

/** Returns the troubles of a member of a cluster, most severe first. */
export function troublesOf(metrics: Metric[]): Trouble[] {
  const one = (name: string) => metrics.find((each) => each.name === `leat_${name}`)?.value ?? 0
  const lacksController = one('cluster_controller_missing')
  const offline = one('partitions_offline')
  const belowMinimum = one('partitions_under_min_isr')
  // Only a controller fences a node, so without one the count is too low.
  const fenced = lacksController ? 0 : one('cluster_nodes_fenced')
  const behind = lacksController ? 0 : one('cluster_voters_behind')
  const thin = one('partitions_under_replicated')
  const all: [count: number, title: string, words: string, isBad: boolean][] = [
    [
      lacksController,
      'No controller is active',
      'Leaders cannot be elected, and the state on this page may be out of date. ' +
        'Start the nodes that are down.',
      true,
    ],
    [offline, `${have(offline, 'partition')} no leader`, 'Reads and writes there fail.', true],
    [
      belowMinimum,
      `${have(belowMinimum, 'partition')} too few in-sync replicas`,
      'Writes with acks=all are rejected there.',
      true,
    ],
    [
      fenced,
      `${are(fenced, 'node')} down or fenced`,
      `Start ${fenced === 1 ? 'it' : 'them'}. The log of a running node explains the fencing.`,
      false,
    ],
    [behind, `${are(behind, 'controller')} down or behind`, 'Do not stop another one.', false],
    [thin, `${are(thin, 'partition')} under-replicated`, 'Some replicas are not in sync.', false],
  ]
  return all.filter(([n]) => n > 0).map(([, title, words, isBad]) => ({ title, words, isBad }))
}

/** For the side bar, which every page shows, and which therefore polls slowly. */
export const troubles = new Live(
  async () =>
    troublesOf(await rows<Metric>(`select name, value from sys.metrics where ${TROUBLE_METRICS}`)),
  10_000,
)
