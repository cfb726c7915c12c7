// The list of JetStream streams, and the fields of their configuration.
// SPDX-License-Identifier: Apache-2.0
import { signal } from '@preact/signals'
import { usualReplicas } from '../about'
import { ConfigForm, type Field } from '../configuration'
import { Action } from '../confirm'
import { alter, type Config, listStreams, nodesOf, type StreamInfo } from '../jetstream'
import { Live, useLive } from '../live'
import { Command, Find, say } from '../parts'
import { go, link, place } from '../route'
import { type Column, Loaded, PageHead, Table } from '../table'
import { compareNames, count, plural, size } from '../words'

export const streamFields: Field[] = [
  { name: 'subjects', label: 'Subjects', kind: 'list' },
  { name: 'description', label: 'Description', kind: 'text' },
  { name: 'storage', label: 'Storage', kind: ['file', 'memory'], isFixed: true },
  { name: 'retention', label: 'Retention', kind: ['limits', 'interest', 'workqueue'], isFixed: true },
  { name: 'num_replicas', label: 'Replicas', kind: 'count', usual: usualReplicas },
  { name: 'discard', label: 'Discard policy', kind: ['old', 'new'] },
  {
    name: 'max_age',
    label: 'Maximum age',
    kind: 'ns',
    unlimited: 0n,
    loss: (limit) => `Messages older than ${limit} will be deleted.`,
  },
  {
    name: 'max_msgs',
    label: 'Maximum messages',
    kind: 'count',
    unlimited: -1n,
    loss: (limit) => `All but the newest ${limit} messages will be deleted.`,
  },
  {
    name: 'max_bytes',
    label: 'Maximum size',
    kind: 'bytes',
    unlimited: -1n,
    loss: (limit) => `The oldest messages above ${limit} will be deleted.`,
  },
  {
    name: 'max_msgs_per_subject',
    label: 'Messages per subject',
    kind: 'count',
    unlimited: -1n,
    loss: (limit) => `All but the newest ${limit} messages of each subject will be deleted.`,
  },
  { name: 'max_msg_size', label: 'Largest message', kind: 'bytes', unlimited: -1n },
  { name: 'duplicate_window', label: 'Duplicate window', kind: 'ns' },
]

/** The streams of a cluster that have no leader, and so no state to show. */
const unavailable = signal<string[]>([])
const streams = new Live(async () => {
  const missing: string[] = []
  const found = await listStreams(missing)
  unavailable.value = missing
  return found
}, 5000)

async function create(config: Config) {
  await alter(`STREAM.CREATE.${config.name}`, config)
  say(`Created stream ${config.name}`)
  go(link(['streams', config.name]))
}

const subjectsOf = ({ config }: StreamInfo) => config.subjects?.join(' ') ?? ''

const nodesColumn: Column<StreamInfo> = [
  'Leader, replicas',
  'apart only-wide',
  (item) => nodesOf(item).join(', '),
]

export function Streams() {
  const list = useLive(streams)
  const missing = unavailable.value
  const wanted = (place.value.query.q ?? '').toLowerCase()
  const fits = (item: StreamInfo) =>
    `${item.config.name} ${subjectsOf(item)}`.toLowerCase().includes(wanted)
  return (
    <main class="page">
      <PageHead
        title={list ? plural(list.length + missing.length, 'stream') : 'Streams'}
        about="JetStream streams. Each is also a Kafka topic with one partition."
      >
        <Action label="New stream…" class="btn main">
          {(close) => (
            <ConfigForm what="stream" fields={streamFields} save={create} onClose={close} />
          )}
        </Action>
      </PageHead>
      {missing.length > 0 && (
        <p class="warn" role="status">
          Unavailable, because no leader responds: {missing.join(', ')}
        </p>
      )}
      <Loaded live={streams} empty={missing.length > 0 ? 'No other streams' : 'No streams yet'}>
        {(all) => (
          <>
            <Find label="Find a stream" placeholder="Name or subject" />
            <Table
              items={all.filter(fits).sort((a, b) => compareNames(a.config.name, b.config.name))}
              columns={[
                [
                  'Stream',
                  'name',
                  ({ config }) => <a href={link(['streams', config.name])}>{config.name}</a>,
                ],
                ['Messages', 'num', ({ state }) => count(state.messages)],
                ['Message size', 'num only-wide', ({ state }) => size(state.bytes)],
                ['Consumers', 'num', ({ state }) => count(state.consumer_count)],
                ['Retention', 'apart only-wide', ({ config }) => String(config.retention)],
                ['Storage', 'only-large', ({ config }) => String(config.storage)],
                all.some((item) => nodesOf(item).length > 0) && nodesColumn,
                ['Subjects', 'grow mono only-wide', subjectsOf],
              ]}
            />
          </>
        )}
      </Loaded>
      {list?.length === 0 && missing.length === 0 && (
        <div class="empty">
          <Command text="nats stream add ORDERS --subjects 'orders.>' --defaults" />
        </div>
      )}
    </main>
  )
}
