// A live subscription to any NATS subject.
// SPDX-License-Identifier: Apache-2.0
import { useEffect, useState } from 'preact/hooks'
import { natsAddress, ownSubject } from '../about'
import { Fault, lines, send } from '../api'
import { Mark } from '../icons'
import { Fields } from '../json'
import { topics, useLive } from '../live'
import { Command, Empty, Failed } from '../parts'
import { decoded, Payload } from '../payload'
import { ask, link, place } from '../route'
import { PageHead, Table } from '../table'
import { count, fullTime, moment, plural, shell, size, zone } from '../words'

type Line = {
  subject?: string
  reply?: string
  size: number
  header: string
  data: string
  skipped?: number
  error?: string
}
type Message = Line & { id: number; at: number }
type Feed = {
  messages: Message[]
  received: number
  skipped: number
  isLive: boolean
  /** The number of times that the connection was lost. */
  gaps: number
  fault: Fault | null
}

const KEPT_MAX = 1000
const DRAW_MS = 200
const RETRY_MS = 1000
const empty: Feed = { messages: [], received: 0, skipped: 0, isLive: false, gaps: 0, fault: null }

/** Updates the feed until the subscription is refused or stopped; reconnects otherwise. */
async function listen(subject: string, feed: Feed, signal: AbortSignal, onChange: () => void) {
  const path = `api/v1/subscribe?subject=${encodeURIComponent(subject)}`
  while (!signal.aborted && !feed.fault) {
    try {
      const answer = await send(path, { method: 'POST', signal })
      feed.isLive = true
      onChange()
      for await (const part of lines(answer)) {
        for (const line of part.map((text) => JSON.parse(text) as Line)) {
          if (line.error) throw new Fault(line.error)
          feed.skipped += line.skipped ?? 0
          if (line.subject) feed.messages.push({ ...line, id: ++feed.received, at: Date.now() })
        }
        feed.messages = feed.messages.slice(-KEPT_MAX)
        onChange()
      }
    } catch (error) {
      if (error instanceof Fault && error.status >= 400 && error.status < 500) feed.fault = error
    }
    feed.gaps += Number(feed.isLive)
    feed.isLive = false
    onChange()
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS))
  }
}

/** The messages stay on the page after the subscription has been stopped. */
function useFeed(subject: string, isOn: boolean): Feed {
  const [shown, setShown] = useState(empty)
  useEffect(() => {
    if (!isOn) return
    const stop = new AbortController()
    const feed: Feed = { ...empty, messages: [] }
    let timer = 0
    setShown(empty)
    listen(subject, feed, stop.signal, () => {
      timer ||= window.setTimeout(() => {
        timer = 0
        if (!stop.signal.aborted) setShown({ ...feed, messages: feed.messages.toReversed() })
      }, DRAW_MS)
    })
    return () => stop.abort()
  }, [subject, isOn])
  return shown
}

export function Subscribe() {
  const { subject = '' } = place.value.query
  const [typed, setTyped] = useState(subject)
  const [isOn, setOn] = useState(!!subject)
  const [open, setOpen] = useState<Message | null>(null)
  const { messages, received, skipped, isLive, gaps, fault } = useFeed(subject, isOn)
  useEffect(() => setTyped(subject), [subject])
  useEffect(() => void (fault && setOn(false)), [fault])
  const topic = useLive(topics)?.find(({ name }) => subject && ownSubject(name) === subject)
  const stops = isOn && typed.trim() === subject
  const submit = (event: Event) => {
    event.preventDefault()
    ask({ subject: typed.trim() })
    setOn(!stops)
  }
  const opener = (message: Message) => (
    <button type="button" class="link plain" onClick={() => setOpen(message)}>
      {moment(message.at)}
    </button>
  )
  return (
    <main class="page">
      <PageHead
        title="Subscribe"
        about="Shows NATS messages as they are published. The subject may contain * and >."
      />
      <form class="query" aria-label="Subscription" onSubmit={submit}>
        <label class="field of-subject">
          <span>Subject</span>
          <input
            class="mono"
            required
            placeholder="orders.>"
            spellcheck={false}
            value={typed}
            onInput={(event) => setTyped(event.currentTarget.value)}
          />
        </label>
        <button class={stops ? 'btn' : 'btn main'}>
          <Mark name={stops ? 'pause' : 'follow'} />
          {stops ? 'Stop' : 'Subscribe'}
        </button>
      </form>
      {subject && !fault && (
        <p class="found">
          <span>
            <strong role="status">
              {!isOn ? 'Stopped' : isLive ? `Subscribed to ${subject}` : 'Connecting'}.
            </strong>{' '}
            {plural(received, 'message')} received
            {received > KEPT_MAX && `, of which the newest ${count(KEPT_MAX)} are listed`}.
            {skipped > 0 && ` ${count(skipped)} more were skipped because they arrived too fast.`}
            {gaps > 0 && ' The connection was interrupted, so messages may be missing.'}
          </span>
        </p>
      )}
      {topic && (
        <p class="warn">
          This subject only takes records for the topic {topic.name}. To receive them, subscribe
          to{' '}
          <a href={link(['subscribe'], { subject: `${subject}.*` })}>{subject}.*</a>
        </p>
      )}
      <div class="spaced">
        <Failed fault={fault} />
      </div>
      {messages.length > 0 ? (
        <Table
          items={messages}
          keyOf={({ id }) => id}
          columns={[
            [`Received (${zone()})`, '', opener],
            ['Subject', 'name', (message) => message.subject],
            ['Size', 'num only-wide', (message) => size(message.size)],
            ['Payload', 'grow mono', ({ data }) => <Fields value={decoded(data)} without={[]} />],
          ]}
        />
      ) : (
        !fault && (
          <Empty title="No messages yet">
            <Command text={`nats -s ${natsAddress()} subscribe ${shell(subject || '>')}`} />
          </Empty>
        )
      )}
      {open && (
        <Payload
          title={open.subject!}
          facts={[
            ['received', fullTime(open.at)],
            ['reply to', open.reply],
          ]}
          header={open.header}
          data={open.data}
          size={open.size}
          onClose={() => setOpen(null)}
        />
      )}
    </main>
  )
}
