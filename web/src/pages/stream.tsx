// One JetStream stream: its messages, consumers and configuration.
// SPDX-License-Identifier: Apache-2.0
import { useState } from 'preact/hooks'
import type { Fault } from '../api'
import { ConfigForm, Configuration } from '../configuration'
import { Action, Confirm, Form, Text } from '../confirm'
import { alter, type Config, describe, nodesOf, type StreamInfo } from '../jetstream'
import { Fields } from '../json'
import { useOwnLive } from '../live'
import { Failed, say, Waiting } from '../parts'
import { decoded, Payload } from '../payload'
import { ask, go, link, place } from '../route'
import { Facts, Loaded, PageHead, Table } from '../table'
import { count, fullTime, moment, plural, size, zone } from '../words'
import { Consumers } from './consumers'
import { Question } from './messages'
import { Origins } from './origins'
import { streamFields } from './streams'

type Message = { seq: number; subject: string; time: string; hdrs?: string; data?: string }
type StreamProps = { info: StreamInfo; onDone: () => void }

const PAGE = 25

/** Returns a page of messages from this sequence on. Removed messages are skipped. */
async function messagesOf({ config, state }: StreamInfo, from: number, subject: string) {
  const found: Message[] = []
  let seq = Math.max(from, 1)
  while (state.messages > 0 && seq <= state.last_seq && found.length < PAGE) {
    const answer = await describe<{ message: Message }>(`STREAM.MSG.GET.${config.name}`, {
      seq,
      next_by_subj: subject || '>',
    }).catch((fault: Fault) => {
      if (fault.message !== 'no message found') throw fault
    })
    if (!answer) break
    found.push(answer.message)
    seq = answer.message.seq + 1
  }
  return found
}

function Open({ info, onDone, message }: StreamProps & { message: Message }) {
  const { name, deny_delete: isDenied } = info.config
  const { seq, subject, time, hdrs, data } = message
  const close = () => ask({ message: null })
  const remove = async () => {
    await alter(`STREAM.MSG.DELETE.${name}`, { seq, no_erase: true })
    say(`Deleted message ${seq}`)
    close()
    onDone()
  }
  return (
    <Payload
      title={`Message ${seq}`}
      facts={[
        ['subject', subject],
        ['time', fullTime(Date.parse(time))],
      ]}
      header={hdrs}
      data={data}
      onClose={close}
    >
      {!isDenied && (
        <Action label="Delete…">
          {(onClose) => (
            <Confirm title={`Delete message ${seq}?`} verb="Delete" isBad run={remove} onClose={onClose}>
              Message {seq} on {subject} will be removed from {name}. This cannot be undone.
            </Confirm>
          )}
        </Action>
      )}
    </Payload>
  )
}

function Messages({ info, onDone }: StreamProps) {
  const { from: typed, subject = '', message } = place.value.query
  const { first_seq: first, last_seq: last, messages } = info.state
  const isSparse = !!subject || messages <= PAGE
  const from = Number(typed) || (isSparse ? first : Math.max(first, last - PAGE + 1))
  const live = useOwnLive(() => messagesOf(info, from, subject), [typed, subject, messages], 10000)
  const list = live.value.value ?? []
  const open = list.find(({ seq }) => String(seq) === message)
  const page = (label: string, seq: number) => (
    <button type="button" class="btn" onClick={() => ask({ from: seq })}>
      {label}
    </button>
  )
  const address = ({ seq }: Message) =>
    link(place.value.path, { ...place.value.query, from, message: seq })
  return (
    <>
      <form class="query" aria-label="Filter" onSubmit={(event) => event.preventDefault()}>
        <Question name="from" label="From sequence" type="number" />
        <Question name="subject" label="Subject" mono />
        {from > first && page('Earlier', Math.max(first, from - PAGE))}
        {list.length === PAGE && list[PAGE - 1].seq < last && page('Later', list[PAGE - 1].seq + 1)}
        <a class="btn bare" href={link(['topics', info.config.name])}>
          Search the payloads
        </a>
      </form>
      <Loaded live={live} empty="No messages here">
        {() => (
          <Table
            items={list.toReversed()}
            class="spaced"
            columns={[
              ['Sequence', 'num', (item) => <a href={address(item)}>{item.seq}</a>],
              [`Time (${zone()})`, 'only-wide', ({ time }) => moment(Date.parse(time))],
              ['Subject', 'name', (item) => item.subject],
              ['Payload', 'grow mono', ({ data }) => <Fields value={decoded(data)} without={[]} />],
            ]}
          />
        )}
      </Loaded>
      {open && <Open info={info} onDone={onDone} message={open} />}
    </>
  )
}

function Purge({ info, onDone, onClose }: StreamProps & { onClose: () => void }) {
  const { name } = info.config
  const [filter, setFilter] = useState('')
  const [keep, setKeep] = useState('')
  const [typed, setTyped] = useState('')
  const purge = async () => {
    const body = { filter: filter.trim() || undefined, keep: Number(keep) || undefined }
    const { purged = 0 } = await alter<{ purged?: number }>(`STREAM.PURGE.${name}`, body)
    say(`Purged ${plural(purged, 'message')} from ${name}`)
    onDone()
  }
  const all = filter.trim()
    ? `All messages on ${filter}`
    : `The stream's ${plural(info.state.messages, 'message')}`
  return (
    <Form
      title={`Purge ${name}?`}
      verb={`Purge ${name}`}
      isBad
      isReady={typed === name}
      run={purge}
      onClose={onClose}
    >
      <div class="halves">
        <Text label="Subject" value={filter} onInput={setFilter} placeholder="all" isOptional />
        <Text label="Keep the newest" value={keep} onInput={setKeep} min={0} isOptional />
      </div>
      <p>
        {all} will be deleted{Number(keep) > 0 && `, except the newest ${count(Number(keep))}`}. The
        stream and its consumers remain. This cannot be undone.
      </p>
      <Text label={`Type ${name} to confirm`} value={typed} onInput={setTyped} />
    </Form>
  )
}

function Actions({ info, onDone }: StreamProps) {
  const { config, state } = info
  const { name } = config
  const save = async (next: Config) => {
    await alter(`STREAM.UPDATE.${name}`, next)
    say(`Changed stream ${name}`)
    onDone()
  }
  const remove = async () => {
    await alter(`STREAM.DELETE.${name}`)
    say(`Deleted stream ${name}`)
    go('#/streams')
  }
  return (
    <>
      <Action label="Edit…">
        {(close) => (
          <ConfigForm what="stream" fields={streamFields} old={config} save={save} onClose={close} />
        )}
      </Action>
      {!config.deny_purge && (
        <Action label="Purge…">
          {(close) => <Purge info={info} onDone={onDone} onClose={close} />}
        </Action>
      )}
      <Action label="Delete stream…">
        {(close) => (
          <Confirm
            title={`Delete ${name}?`}
            verb={`Delete ${name}`}
            name={name}
            isBad
            run={remove}
            onClose={close}
          >
            The stream, its Kafka topic, {plural(state.messages, 'message')} ({size(state.bytes)})
            and {plural(state.consumer_count, 'consumer')} will be deleted. This cannot be undone.
          </Confirm>
        )}
      </Action>
    </>
  )
}

const tabs = [
  ['', 'Messages'],
  ['consumers', 'Consumers'],
  ['configuration', 'Configuration'],
]

export function Stream({ name }: { name: string }) {
  const live = useOwnLive(() => describe<StreamInfo>(`STREAM.INFO.${name}`), [name], 5000)
  const info = live.value.value
  const tab = place.value.path[2] ?? ''
  const renew = () => live.now()
  const [leader, ...followers] = info ? nodesOf(info) : []
  return (
    <main class="page">
      <PageHead
        above={[['Streams', '#/streams']]}
        title={name}
        about={
          <span class="names">
            {info?.config.subjects && (
              <span>
                <span class="via nats">NATS</span> subjects{' '}
                <code>{info.config.subjects.join(' ')}</code>
              </span>
            )}
            <span>
              <span class="via kafka">Kafka</span> topic <a href={link(['topics', name])}>{name}</a>
            </span>
            {leader && (
              <span>
                Leader {leader}
                {followers.length > 0 && `, replicas on ${followers.join(', ')}`}
              </span>
            )}
          </span>
        }
      >
        {info && <Actions info={info} onDone={renew} />}
      </PageHead>
      <Failed fault={live.fault.value} retry={renew} />
      {!info ? (
        !live.fault.value && <Waiting />
      ) : (
        <>
          <Facts
            items={[
              ['Messages', count(info.state.messages)],
              ['Message size', size(info.state.bytes)],
              ['First sequence', info.state.first_seq],
              ['Last sequence', info.state.last_seq],
              ['Subjects in use', count(info.state.num_subjects ?? 0)],
              ['Consumers', count(info.state.consumer_count)],
            ]}
          />
          {!!(info.config.mirror ?? info.config.sources) && <Origins stream={name} />}
          <nav class="tabs" aria-label={`Stream ${name}`}>
            {tabs.map(([path, label]) => (
              <a
                key={path}
                href={link(['streams', name, path].filter(Boolean))}
                aria-current={path === tab ? 'page' : undefined}
              >
                {label}
              </a>
            ))}
          </nav>
          {tab === 'consumers' ? (
            <Consumers stream={name} />
          ) : tab === 'configuration' ? (
            <Configuration fields={streamFields} config={info.config} />
          ) : (
            <Messages info={info} onDone={renew} />
          )}
        </>
      )}
    </main>
  )
}
