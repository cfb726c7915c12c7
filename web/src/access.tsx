// Dialogs that create and delete users and ACLs.
// SPDX-License-Identifier: Apache-2.0
import { useState } from 'preact/hooks'
import { change, Fault } from './api'
import { Choice, Form, Text } from './confirm'
import { createAcls, deleteAcls } from './kafka'
import { say } from './parts'

/** A row of sys.acls. */
export type Acl = {
  user: string
  access: 'allow' | 'deny'
  operation: string
  kind: string
  name: string
  match: 'whole' | 'prefix'
  host: string
}

export const operations: Record<string, string[]> = {
  topic: ['read', 'write', 'create', 'delete', 'alter', 'describe', 'describe-configs', 'alter-configs'],
  group: ['read', 'delete', 'describe'],
  cluster: ['create', 'alter', 'describe', 'describe-configs', 'alter-configs', 'cluster-action'],
  txn: ['write', 'describe'],
}
export const kinds: [string, string][] = [
  ['topic', 'topic'],
  ['group', 'group'],
  ['cluster', 'cluster'],
  ['txn', 'transactional id'],
]

/** In the order of Kafka's codes, which begin at 2. */
const KIND_CODES = ['topic', 'group', 'cluster', 'txn', 'token', 'user']
const OPERATION_CODES = (
  'all read write create delete alter describe cluster-action describe-configs alter-configs ' +
  'idempotent-write create-tokens describe-tokens two-phase-commit'
).split(' ')

/** An unknown word is an error, because the code 1 would match every ACL. */
function codeOf(words: string[], word: string) {
  if (!words.includes(word)) throw new Fault(`The console does not support ACLs with ${word}.`, 400)
  return words.indexOf(word) + 2
}

const encoded = (acl: Acl, principal = `User:${acl.user}`) => ({
  kind: codeOf(KIND_CODES, acl.kind),
  name: acl.name,
  match: acl.match === 'prefix' ? 4 : 3,
  principal,
  host: acl.host,
  operation: codeOf(OPERATION_CODES, acl.operation),
  access: acl.access === 'deny' ? 2 : 3,
})

/** sys.acls shows a principal with its type only if that is not User. */
export async function removeAcls(list: Acl[]) {
  const acls = list.flatMap((acl) =>
    acl.user.includes(':') ? [encoded(acl), encoded(acl, acl.user)] : [encoded(acl)],
  )
  const { results } = await deleteAcls({ acls })
  return results.flatMap(({ deleted }) => deleted).length
}

export const MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512']

const setPassword = (name: string, password: string) =>
  change('api/v1/users/password', {}, JSON.stringify({ name, password }))

export const removeUser = (name: string) =>
  change<{ summary?: string }>('api/v1/users/delete', {}, JSON.stringify({ name }))

type DialogProps = { onDone: () => void; onClose: () => void }

type UserProps = DialogProps & {
  /** The user whose password is changed; absent for a new user. */
  user?: string
  existing?: string[]
}
export function UserForm({ user, existing = [], onDone, onClose }: UserProps) {
  const [name, setName] = useState(user ?? '')
  const [password, setPasswordText] = useState('')
  const run = async () => {
    if (existing.includes(name)) throw new Fault(`User ${name} already exists.`, 409)
    await setPassword(name, password).finally(onDone)
    say(user ? `Changed the password of ${name}` : `Created user ${name}`)
  }
  return (
    <Form
      title={user ? `Change the password of ${user}` : 'New user'}
      verb={user ? 'Change password' : 'Create'}
      run={run}
      onClose={onClose}
    >
      {!user && <Text label="Name" value={name} onInput={setName} isFirst />}
      <Text label="Password" value={password} onInput={setPasswordText} fill="new-password" />
      <p class="quiet">
        {user
          ? 'The old password stops working, and the console sessions of this user end.'
          : `The user can log in to the console, and to Kafka with ${MECHANISMS.join(' or ')}.`}
      </p>
    </Form>
  )
}

export function AclForm({ onDone, onClose }: DialogProps) {
  const [acl, setAcl] = useState({
    user: '',
    access: 'allow',
    kind: 'topic',
    match: 'whole',
    name: '',
    host: '*',
  })
  const [chosen, setChosen] = useState(['read'])
  const bind = (field: keyof typeof acl) => {
    const set = (value: string) => setAcl((old) => ({ ...old, [field]: value }))
    return { value: acl[field], onInput: set, onPick: set }
  }
  const offered = ['all', ...operations[acl.kind]]
  const wanted = chosen.filter((operation) => offered.includes(operation))
  const toggle = (operation: string) =>
    setChosen(
      wanted.includes(operation) ? wanted.filter((one) => one !== operation) : [...wanted, operation],
    )
  const run = async () => {
    const resource = acl.kind === 'cluster' ? { name: 'kafka-cluster', match: 'whole' } : {}
    const user = acl.user.replace(/^User:/, '')
    await createAcls({
      acls: wanted.map((operation) => encoded({ ...acl, ...resource, user, operation } as Acl)),
    })
    say(`Created ${wanted.length === 1 ? 'an ACL' : `${wanted.length} ACLs`} for ${user}`)
    onDone()
  }
  return (
    <Form title="New ACL" verb="Create" isReady={wanted.length > 0} isWide run={run} onClose={onClose}>
      <div class="halves">
        <Text label="User" {...bind('user')} placeholder="a name, or * for all" isFirst />
        <Choice label="Access" {...bind('access')} options={['allow', 'deny']} />
        <Choice label="Resource type" {...bind('kind')} options={kinds} />
        <Text label="Client address or network" {...bind('host')} placeholder="10.0.0.0/8, or * for all" />
        {acl.kind !== 'cluster' && (
          <>
            <Text label="Resource name" {...bind('name')} placeholder="a name, or * for all" />
            <Choice
              label="Match"
              {...bind('match')}
              options={[
                ['whole', 'the whole name'],
                ['prefix', 'a prefix'],
              ]}
            />
          </>
        )}
      </div>
      <fieldset>
        <legend>Operations</legend>
        {offered.map((operation) => (
          <label key={operation} class="check">
            <input
              type="checkbox"
              checked={wanted.includes(operation)}
              onChange={() => toggle(operation)}
            />
            {operation}
          </label>
        ))}
      </fieldset>
    </Form>
  )
}
