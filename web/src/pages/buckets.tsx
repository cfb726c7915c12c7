// The list of NATS key-value buckets and object stores.
// SPDX-License-Identifier: Apache-2.0
import { useState } from 'preact/hooks'
import { about, usualReplicas } from '../about'
import { change } from '../api'
import { Form, Text } from '../confirm'
import { type Topic, topics, useLive } from '../live'
import { OBJECTS } from '../object'
import { Command, Empty, Failed, Pick, say, Waiting } from '../parts'
import { go, link } from '../route'
import { known, count, size } from '../words'

/** The stream name prefix of key-value buckets, as in all NATS clients. */
export const KEYS = 'KV_'

export const isBucket = ({ name, subjects }: Topic) =>
  !!subjects && (name.startsWith(KEYS) || name.startsWith(OBJECTS))

function Row({ topic: { name, records, size: bytes } }: { topic: Topic }) {
  const isStore = name.startsWith(OBJECTS)
  const bucket = name.slice((isStore ? OBJECTS : KEYS).length)
  return (
    <tr>
      <td class="grow">
        <a href={link([isStore ? 'objects' : 'buckets', bucket])}>{bucket}</a>
      </td>
      <td>{isStore ? 'objects' : 'keys'}</td>
      <td class="num">{known(records, count)}</td>
      <td class="num">{known(bytes, size)}</td>
      <td class="only-wide">
        <a href={link(['topics', name])}>{name}</a>
      </td>
    </tr>
  )
}

function Create({ onClose }: { onClose: () => void }) {
  const [bucket, setBucket] = useState('')
  const [holds, setHolds] = useState('keys')
  const [history, setHistory] = useState('1')
  const [replicas, setReplicas] = useState(usualReplicas)
  const create = async () => {
    await change(
      'api/v1/buckets/create',
      { bucket, holds, replicas, history: holds === 'keys' ? history : undefined },
      '',
    )
    say(`Created ${bucket}`)
    topics.now()
    go(link([holds === 'keys' ? 'buckets' : 'objects', bucket]))
  }
  return (
    <Form title="New bucket" verb="Create" run={create} onClose={onClose}>
      <Text label="Name" value={bucket} onInput={setBucket} isFirst />
      <Pick
        label="Type"
        value={holds}
        onPick={setHolds}
        options={[
          ['keys', 'Keys and values'],
          ['objects', 'Objects (files)'],
        ]}
      />
      {holds === 'keys' && (
        <Text
          label="History per key"
          value={history}
          onInput={setHistory}
          min={1}
          max={64}
        />
      )}
      {about.value.cluster && (
        <Text label="Replicas" value={replicas} onInput={setReplicas} min={1} max={5} />
      )}
    </Form>
  )
}

export function Buckets() {
  const [isCreating, setCreating] = useState(false)
  const list = useLive(topics)?.filter(isBucket)
  return (
    <main class="page">
      <div class="head">
        <div>
          <h1>Buckets</h1>
          <p>NATS key-value buckets and object stores. Each is also a topic.</p>
        </div>
        {!about.value.read_only && (
          <button type="button" class="btn main" onClick={() => setCreating(true)}>
            New bucket…
          </button>
        )}
      </div>
      <Failed fault={topics.fault.value} retry={() => topics.now()} />
      {!list ? (
        !topics.fault.value && <Waiting />
      ) : list.length === 0 ? (
        <Empty title="No buckets yet">
          <div class="cmds">
            <Command text="nats kv add prices --history 5" />
            <Command text="nats object add files" />
          </div>
        </Empty>
      ) : (
        <table class="table snug">
          <thead>
            <tr>
              <th class="grow">Bucket</th>
              <th>Type</th>
              <th class="num">Records</th>
              <th class="num">On disk</th>
              <th class="only-wide">Topic</th>
            </tr>
          </thead>
          <tbody>
            {list.map((topic) => (
              <Row key={topic.name} topic={topic} />
            ))}
          </tbody>
        </table>
      )}
      {isCreating && <Create onClose={() => setCreating(false)} />}
    </main>
  )
}
