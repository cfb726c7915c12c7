// Shows and changes which fields of which topics are masked, and for whom.
// SPDX-License-Identifier: Apache-2.0
import { useState } from 'preact/hooks'
import type { Acl } from './access'
import { get, send } from './api'
import { Action, Choice, Confirm, Form, Text } from './confirm'
import { Live, useLive } from './live'
import { Failed, type Options, say } from './parts'
import { Section, Table } from './table'
import { plural } from './words'

type Definition = {
  topic?: string
  prefix?: string
  rules?: string[]
  others?: string
  unparsable?: string
  users?: string[]
}
/** The definition is null if the stored one is invalid. */
type Mask = { name: string; definition: Definition | null; problem: string | null }

export const masks = new Live(async (): Promise<Mask[]> => JSON.parse(await get('api/v1/masks')).masks, 10000)

/** Whether a mask has added this ACL. The mask's user needs it to read the topic. */
export const isForMask = ({ user, access, operation, kind, name, match }: Acl) =>
  access === 'allow' &&
  operation === 'describe' &&
  kind === 'topic' &&
  !!masks.value.value?.some(
    ({ definition }) =>
      definition?.users?.includes(user) &&
      (match === 'prefix' ? definition.prefix : definition.topic) === name,
  )

const METHODS: Record<string, (argument: string) => string> = {
  keep: () => 'is visible',
  null: () => 'is hidden',
  hash: () => 'is hashed',
  const: (text) => `is replaced by “${text}”`,
  last: (count) => `shows its last ${plural(Number(count), 'character')}`,
}

const MATCHES: Options = [
  ['topic', 'the whole name'],
  ['prefix', 'the start of the name'],
]
const OTHERS: Options = [
  ['null', 'are hidden, and so are headers and the key'],
  ['keep', 'are visible, except for the key'],
]
const UNMATCHED: Options = [
  ['refuse', 'are refused'],
  ['accept', 'are accepted (--unchecked)'],
]
const UNPARSABLE: Options = [
  ['omit', 'are omitted'],
  ['stop', 'stop the reader'],
]

function Rule({ rule }: { rule: string }) {
  const [, field = rule, method = '', argument = ''] =
    /^((?:"(?:[^"\\]|\\.)*"|[^"=])*)=(\w+):?(.*)$/s.exec(rule) ?? []
  return (
    <div>
      <code>{field}</code> {METHODS[method]?.(argument)}
    </div>
  )
}

const Fields = ({ definition, problem }: Mask) => (
  <>
    {definition?.rules?.map((rule) => <Rule key={rule} rule={rule} />)}
    {definition?.others === 'null' && <div>all other fields and headers are hidden</div>}
    {problem && <strong>Problem: {problem}</strong>}
  </>
)

const topicsOf = ({ definition }: Mask) =>
  definition?.prefix ? `${definition.prefix}*` : definition?.topic

/** Sends a change of a mask to the route with this name. */
type Apply = (route: string, body: { name: string; [more: string]: unknown }) => Promise<void>
type Props = { mask: Mask; apply: Apply }

function MaskForm({ mask, apply, onClose }: { mask?: Mask; apply: Apply; onClose: () => void }) {
  const old = mask?.definition
  const [name, setName] = useState(mask?.name ?? '')
  const [match, setMatch] = useState(old?.prefix === undefined ? 'topic' : 'prefix')
  const [topic, setTopic] = useState(old?.prefix ?? old?.topic ?? '')
  const [rules, setRules] = useState(old?.rules?.join('\n') ?? '')
  const [others, setOthers] = useState(old?.others ?? 'null')
  const [unmatched, setUnmatched] = useState('refuse')
  const [unparsable, setUnparsable] = useState(old?.unparsable ?? 'omit')
  const run = async () => {
    const lines = rules.split('\n').filter((line) => line.trim())
    const definition = { [match]: topic, rules: lines, others, unparsable }
    await apply('create', { name, definition, replace: !!mask, unchecked: unmatched === 'accept' })
    say(`${mask ? 'Changed' : 'Created'} mask ${name}`)
  }
  const [title, verb] = mask ? [`Edit mask ${name}`, 'Save'] : ['New mask', 'Create']
  return (
    <Form title={title} verb={verb} run={run} onClose={onClose}>
      {!mask && <Text label="Name" value={name} onInput={setName} isFirst />}
      {old?.users?.length ? (
        <p>
          The change applies at once to {old.users.join(', ')}. The topics cannot change while the
          mask has users.
        </p>
      ) : (
        <>
          <Text label="Topic" value={topic} onInput={setTopic} />
          <Choice label="Match" value={match} options={MATCHES} onPick={setMatch} />
        </>
      )}
      <label>
        Rules
        <textarea
          class="input full area mono"
          rows={4}
          spellcheck={false}
          placeholder={'id=keep\ncard=last:4\nbuyer.email=hash'}
          value={rules}
          onInput={(event) => setRules(event.currentTarget.value)}
        />
        <small>One FIELD=METHOD on each line, with null, hash, last:N, const:TEXT or keep.</small>
      </label>
      <Choice label="Fields without a rule" value={others} options={OTHERS} onPick={setOthers} />
      <Choice label="Unmatched fields" value={unmatched} options={UNMATCHED} onPick={setUnmatched} />
      <Choice label="Unreadable records" value={unparsable} options={UNPARSABLE} onPick={setUnparsable} />
    </Form>
  )
}

function AllowForm({ mask: { name }, apply, onClose }: Props & { onClose: () => void }) {
  const [user, setUser] = useState('')
  const run = () => apply('allow', { name, user })
  return (
    <Form title={`Add a user to mask ${name}`} verb="Add" run={run} onClose={onClose}>
      <Text
        label="User"
        hint="The user can then read the topics through this mask, and gets an ACL to describe them."
        value={user}
        onInput={setUser}
        isFirst
      />
    </Form>
  )
}

function MaskUsers({ mask: { name, definition }, apply }: Props) {
  if (!definition?.users?.length) return <>none</>
  return definition.users.map((user) => (
    <div key={user}>
      {user}{' '}
      <Action label="Remove…" name={`Remove ${user} from mask ${name}…`} class="link">
        {(close) => (
          <Confirm
            title={`Remove ${user} from mask ${name}?`}
            verb="Remove"
            isBad
            run={() => apply('revoke', { name, user })}
            onClose={close}
          >
            The user can no longer read through this mask, even with a running consumer.
          </Confirm>
        )}
      </Action>
    </div>
  ))
}

function MaskActions({ mask, apply }: Props) {
  const { name, definition } = mask
  const remove = async () => {
    await apply('delete', { name })
    say(`Deleted mask ${name}`)
  }
  return (
    <div class="links">
      <Action label="Add user…" name={`Add user to mask ${name}…`} class="link">
        {(close) => <AllowForm mask={mask} apply={apply} onClose={close} />}
      </Action>
      <Action label="Edit…" name={`Edit mask ${name}…`} class="link">
        {(close) => <MaskForm mask={mask} apply={apply} onClose={close} />}
      </Action>
      <Action label="Delete…" name={`Delete mask ${name}…`} class="link">
        {(close) => (
          <Confirm
            title={`Delete mask ${name}?`}
            verb={`Delete ${name}`}
            name={name}
            isBad
            run={remove}
            onClose={close}
          >
            Its rules will be deleted, and {plural(definition?.users?.length ?? 0, 'user')} can no
            longer read through it. This cannot be undone.
          </Confirm>
        )}
      </Action>
    </div>
  )
}

/** Renders nothing if the user may not list the masks. A change can add an ACL, hence onChange. */
export function Masks({ onChange }: { onChange: () => void }) {
  const list = useLive(masks)
  const [warnings, setWarnings] = useState<string[]>([])
  const fault = masks.fault.value
  if (fault?.status === 403) return null
  const failure = <Failed fault={fault} retry={() => masks.now()} />
  if (!list) return failure
  const apply: Apply = async (route, body) => {
    const headers = { 'Content-Type': 'application/json' }
    const options = { method: 'POST', headers, body: JSON.stringify(body) }
    setWarnings((await (await send(`api/v1/masks/${route}`, options)).json()).warnings)
    onChange()
    await masks.now()
  }
  const create = (
    <Action label="New mask…">{(close) => <MaskForm apply={apply} onClose={close} />}</Action>
  )
  return (
    <Section title={list.length > 0 ? plural(list.length, 'mask') : 'Masks'} act={create}>
      {failure}
      {warnings.map((warning) => (
        <p key={warning} class="warn" role="status">
          {warning}
        </p>
      ))}
      {list.length === 0 ? (
        <p class="quiet">A mask lets users read a topic with some of its fields hidden.</p>
      ) : (
        <Table
          items={list}
          class="tall"
          keyOf={({ name }) => name}
          columns={[
            ['Mask', 'only-wide', ({ name }) => name],
            ['Users', 'wraps', (mask) => <MaskUsers mask={mask} apply={apply} />],
            ['Topics', 'wraps', topicsOf],
            ['Fields', 'grow apart', Fields],
            ['(Actions)', '', (mask) => <MaskActions mask={mask} apply={apply} />],
          ]}
        />
      )}
    </Section>
  )
}
