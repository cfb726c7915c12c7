// The consumers of a JetStream stream: their list, state and configuration.
// SPDX-License-Identifier: Apache-2.0
import { ConfigForm, Configuration, type Field } from '../configuration'
import { Action, Confirm } from '../confirm'
import { alter, type Config, type ConsumerInfo, describe, listConsumers } from '../jetstream'
import { useOwnLive } from '../live'
import { Failed, say, Waiting } from '../parts'
import { go, link } from '../route'
import { Facts, Loaded, PageHead, Section, Table } from '../table'
import { count, plural } from '../words'

const fields: Field[] = [
  { name: 'filter_subjects', label: 'Filter subjects', kind: 'list' },
  { name: 'description', label: 'Description', kind: 'text' },
  {
    name: 'deliver_policy',
    label: 'Deliver policy',
    kind: ['all', 'new', 'last', 'last_per_subject', 'by_start_sequence'],
    isFixed: true,
  },
  { name: 'opt_start_seq', label: 'Start sequence', kind: 'count', isFixed: true },
  { name: 'ack_policy', label: 'Ack policy', kind: ['explicit', 'all', 'none'], isFixed: true },
  { name: 'ack_wait', label: 'Ack wait', kind: 'ns' },
  { name: 'max_deliver', label: 'Maximum deliveries', kind: 'count', unlimited: -1n },
  { name: 'max_ack_pending', label: 'Maximum unacknowledged', kind: 'count', unlimited: -1n },
  { name: 'deliver_subject', label: 'Deliver subject (push)', kind: 'text', isFixed: true },
  { name: 'inactive_threshold', label: 'Delete when inactive for', kind: 'ns' },
]

/** Returns the configuration with its filters as a list, even if there is only one. */
const configOf = ({ name, config: { filter_subject: one, ...config } }: ConsumerInfo) => ({
  ...config,
  name,
  filter_subjects: one ? [one] : config.filter_subjects,
})

const kindOf = ({ config, paused }: ConsumerInfo) =>
  `${config.durable_name ? 'durable' : 'ephemeral'} ${config.deliver_subject ? 'push' : 'pull'}` +
  (paused ? ', paused' : '')

/** A single filter is part of the request's subject, where permissions can restrict it. */
function store(stream: string, action: 'create' | 'update', config: Config) {
  const filters = config.filter_subjects as string[] | undefined
  const one = filters?.length === 1 ? filters[0] : undefined
  return alter(`CONSUMER.CREATE.${stream}.${config.name}${one ? `.${one}` : ''}`, {
    stream_name: stream,
    action,
    config: { ...config, filter_subject: one, filter_subjects: one ? undefined : filters },
  })
}

export function Consumers({ stream }: { stream: string }) {
  const live = useOwnLive(() => listConsumers(stream), [stream], 5000)
  const address = (name: string) => link(['streams', stream, 'consumers', name])
  const create = async (config: Config) => {
    await store(stream, 'create', { ...config, durable_name: config.name })
    say(`Created consumer ${config.name}`)
    go(address(config.name))
  }
  return (
    <>
      <div class="bar">
        <Action label="New consumer…">
          {(close) => <ConfigForm what="consumer" fields={fields} save={create} onClose={close} />}
        </Action>
      </div>
      <Loaded live={live} empty="The stream has no consumers">
        {(list) => (
          <Table
            items={list}
            columns={[
              ['Consumer', 'name', ({ name }) => <a href={address(name)}>{name}</a>],
              ['Unprocessed', 'num', (item) => count(item.num_pending)],
              ['Unacknowledged', 'num', (item) => count(item.num_ack_pending)],
              ['Redelivered', 'num only-wide', (item) => count(item.num_redelivered)],
              ['Type', 'apart only-wide', kindOf],
              ['Filter', 'grow mono only-wide', (item) => configOf(item).filter_subjects?.join(' ')],
            ]}
          />
        )}
      </Loaded>
    </>
  )
}

export function Consumer({ stream, name }: { stream: string; name: string }) {
  const live = useOwnLive(
    () => describe<ConsumerInfo>(`CONSUMER.INFO.${stream}.${name}`),
    [stream, name],
    5000,
  )
  const info = live.value.value
  const list = link(['streams', stream, 'consumers'])
  const save = async (config: Config) => {
    await store(stream, 'update', config)
    say(`Changed consumer ${name}`)
    live.now()
  }
  const remove = async () => {
    await alter(`CONSUMER.DELETE.${stream}.${name}`)
    say(`Deleted consumer ${name}`)
    go(list)
  }
  return (
    <main class="page">
      <PageHead
        above={[
          ['Streams', '#/streams'],
          [stream, list],
        ]}
        title={name}
        about={
          info && (
            <>
              Type: {kindOf(info)}.{' '}
              <a href={link(['groups', `${stream}/${name}`])}>Show its lag and progress</a>
            </>
          )
        }
      >
        {info && (
          <>
            <Action label="Edit…">
              {(close) => (
                <ConfigForm
                  what="consumer"
                  fields={fields}
                  old={configOf(info)}
                  save={save}
                  onClose={close}
                />
              )}
            </Action>
            <Action label="Delete consumer…">
              {(close) => (
                <Confirm
                  title={`Delete ${name}?`}
                  verb={`Delete ${name}`}
                  name={name}
                  isBad
                  run={remove}
                  onClose={close}
                >
                  The consumer and its position will be deleted. It has not finished{' '}
                  {plural(info.num_pending + info.num_ack_pending, 'message')}. A stream with
                  interest retention also deletes the messages that no other consumer needs. This
                  cannot be undone.
                </Confirm>
              )}
            </Action>
          </>
        )}
      </PageHead>
      <Failed fault={live.fault.value} retry={() => live.now()} />
      {!info ? (
        !live.fault.value && <Waiting />
      ) : (
        <>
          <Facts
            items={[
              ['Unprocessed', count(info.num_pending)],
              ['Unacknowledged', count(info.num_ack_pending)],
              ['Redelivered', count(info.num_redelivered)],
              ['Waiting pulls', count(info.num_waiting)],
              ['Last delivered sequence', info.delivered.stream_seq],
              ['Ack floor', info.ack_floor.stream_seq],
            ]}
          />
          <Section title="Configuration">
            <Configuration fields={fields} config={configOf(info)} />
          </Section>
        </>
      )}
    </main>
  )
}
