// The settings of a topic, with readable units, and the dialog that changes one.
// SPDX-License-Identifier: Apache-2.0
import { useState } from 'preact/hooks'
import { get, rows } from '../api'
import { Action, Choice, Form, Text } from '../confirm'
import { alterSetting, describeSettings } from '../kafka'
import { useOwnLive } from '../live'
import { say } from '../parts'
import { Loaded, Table } from '../table'
import { examples, INT64_MAX, type Measure, parseQuantity, quantityText } from '../units'

type Setting = {
  name: string
  value: string | null
  is_default: number
  documentation?: string | null
  /** The value that applies if the topic sets none. */
  fallback?: string | null
}

const SET_BY_TOPIC = 1
const choices: Record<string, string[]> = {
  'cleanup.policy': ['delete', 'compact', 'compact,delete'],
  'compression.type': ['producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'],
  'leat.durability': ['fsync', 'async'],
  'message.timestamp.type': ['CreateTime', 'LogAppendTime'],
}

const measureOf = (name: string) =>
  ({ ms: 'ms', bytes: 'bytes', messages: 'count' })[name.split('.').at(-1)!] as Measure | undefined
const unlimitedOf = (name: string) =>
  /^(local\.)?retention\./.test(name) ? -1n : measureOf(name) === 'bytes' ? undefined : INT64_MAX

function shown(name: string, value: string | null | undefined): string {
  if (name.startsWith('local.') && value === '-2') return `same as ${name.slice('local.'.length)}`
  const measure = measureOf(name)
  return measure && /^-?\d+$/.test(value ?? '')
    ? quantityText(BigInt(value!), measure, unlimitedOf(name))
    : (value ?? '')
}

const isIgnored = ({ documentation }: Setting) => !!documentation?.startsWith('Without effect')

/** Converts typed text into the value of the setting. Throws a Fault if it is invalid. */
export function settingValue(name: string, text: string): string {
  const measure = measureOf(name)
  return measure ? String(parseQuantity(text, measure, unlimitedOf(name))) : text.trim()
}

/** Describes the records that a new value deletes or endangers, if there are any. */
function lossOf({ name, value: old }: Setting, value: string): string | undefined {
  const isLower = () => BigInt(value) >= 0n && (old === '-1' || BigInt(value) < BigInt(old!))
  const adds = (policy: string) => value.includes(policy) && !old?.includes(policy)
  if (name === 'retention.ms' && isLower())
    return `Records older than ${shown(name, value)} will be deleted. This cannot be undone.`
  if (name === 'retention.bytes' && isLower())
    return `The oldest records of each partition above ${shown(name, value)} will be deleted. This cannot be undone.`
  if (name === 'cleanup.policy' && (adds('compact') || adds('delete')))
    return `${adds('compact') ? 'All but the newest record of each key will be deleted. ' : ''}${
      adds('delete') ? 'Records beyond retention.ms and retention.bytes will be deleted. ' : ''
    }This cannot be undone.`
  if (name === 'leat.durability' && value === 'async')
    return 'A crash or a power failure can then lose records that were acknowledged.'
}

type EditProps = { topic: string; setting: Setting; onDone: () => void; onClose: () => void }
function Edit({ topic, setting, onDone, onClose }: EditProps) {
  const { name, value: old, documentation, fallback, is_default: isDefault } = setting
  const [text, setText] = useState(shown(name, old))
  const [isReset, setReset] = useState(false)
  const measure = measureOf(name)
  let value: string | null | undefined
  try {
    value = isReset ? fallback : settingValue(name, text)
  } catch {
    // Saving reports the error.
  }
  const isChanged = typeof value === 'string' && value !== old
  const loss = isChanged ? lossOf(setting, value!) : undefined
  const save = async () => {
    await alterSetting(topic, name, isReset ? null : settingValue(name, text))
    say(`Changed ${name} of ${topic}`)
    onDone()
  }
  return (
    <Form title={`Change ${name}`} verb="Save" isBad={!!loss} run={save} onClose={onClose}>
      {documentation && <p class="quiet">{documentation}</p>}
      {isReset ? null : choices[name] ? (
        <Choice
          label="Value"
          value={text}
          options={[...new Set([...choices[name], old ?? ''])]}
          onPick={setText}
        />
      ) : (
        <Text
          label="Value"
          value={text}
          onInput={setText}
          hint={measure && `For example ${examples[measure]}.`}
          isOptional={!measure}
          isFirst
        />
      )}
      {!isDefault && (
        <label class="check">
          <input type="checkbox" checked={isReset} onChange={() => setReset(!isReset)} />
          Use the default{fallback && ` (${shown(name, fallback)})`}
        </label>
      )}
      {isChanged && (
        <p>
          <del>{shown(name, old) || 'empty'}</del> → <strong>{shown(name, value) || 'empty'}</strong>
        </p>
      )}
      {loss && <p class="warn">{loss}</p>}
    </Form>
  )
}

/** These have no effect on a local topic, but a cluster's controllers and brokers may use them. */
const OF_CLUSTERS = /^unclean\.|\.throttled\./

/** Kafka's controllers describe a setting at length, in HTML. */
const firstSentence = (html: string) => html.replace(/<[^>]*>/g, '').split(/(?<=\.) (?=[A-Z])/)[0]

/** The topic's own settings come first. Some users may read sys.settings only. */
async function settingsOf(topic: string): Promise<Setting[]> {
  const [list, described, texts] = await Promise.all([
    rows<Setting>(
      "select name, value, is_default from sys.settings where topic = :topic and name <> 'nats.stream'",
      { topic },
    ),
    describeSettings(topic).catch(() => []),
    get('api/v1/console?settings=1').then(
      (text) => JSON.parse(text).topic_settings as Record<string, string | undefined>,
    ),
  ])
  if (list.length > 0 && !list.some(({ name }) => name === 'nats.subjects'))
    list.push({ name: 'nats.subjects', value: '', is_default: 1 })
  return list
    .map((setting) => {
      const more = described.find(({ name }) => name === setting.name)
      const fallback = more?.synonyms.find(({ source }) => source !== SET_BY_TOPIC)?.value
      const own = OF_CLUSTERS.test(setting.name) ? undefined : texts[setting.name]
      const text = own ?? (more?.documentation && firstSentence(more.documentation))
      // The page shows durations with their units.
      const documentation = text?.replace(/,? in milliseconds|; -1: unlimited|; -2: [a-z.]+[a-z]/g, '')
      return { ...setting, documentation, fallback }
    })
    .sort((a, b) => a.is_default - b.is_default || a.name.localeCompare(b.name))
}

export function Settings({ topic }: { topic: string }) {
  const live = useOwnLive(() => settingsOf(topic), [topic], 30000)
  const edit = (setting: Setting) => (
    <Action label="Edit…" name={`Edit ${setting.name}…`} class="link">
      {(close) => <Edit topic={topic} setting={setting} onDone={() => live.now()} onClose={close} />}
    </Action>
  )
  const table = (list: Setting[]) => (
    <Table
      items={list}
      class="tall"
      keyOf={({ name }) => name}
      columns={[
        ['Setting', 'mono wraps', ({ name }) => name],
        [
          'Value',
          'wraps',
          ({ name, value, is_default: isDefault }) => (
            <span class={isDefault ? '' : 'own'} title={value ?? ''}>
              {shown(name, value)}
            </span>
          ),
        ],
        ['Set by', 'only-wide', (item) => (item.is_default ? 'default' : 'this topic')],
        ['(Actions)', '', edit],
        ['Description', 'grow quiet only-large', ({ documentation }) => documentation],
      ]}
    />
  )
  return (
    <section class="sect">
      <Loaded live={live} empty="The settings require the right describe-configs on this topic">
        {(list) => (
          <>
            {table(list.filter((setting) => !isIgnored(setting)))}
            {list.some(isIgnored) && (
              <details class="more spaced">
                <summary>Kafka's settings that have no effect in Leat</summary>
                {table(list.filter(isIgnored))}
              </details>
            )}
          </>
        )}
      </Loaded>
    </section>
  )
}
