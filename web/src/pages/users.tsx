// Users, their permissions as sentences, and a form that explains an ACL decision.
// SPDX-License-Identifier: Apache-2.0
import { useState } from 'preact/hooks'
import { about } from '../about'
import { type Fault, get, rows } from '../api'
import { Live, useLive } from '../live'
import { Command, Empty, Failed, Waiting } from '../parts'
import { ask, place } from '../route'
import { plural, shell } from '../words'

type Rules = { [name in 'publish' | 'publish_deny' | 'subscribe' | 'subscribe_deny']?: string[] }
type User = {
  name: string
  login: string
  source: string
  super: number
  account: string | null
  permissions: string | null
}
type Acl = {
  user: string
  access: 'allow' | 'deny'
  operation: string
  kind: string
  name: string
  match: 'whole' | 'prefix'
  host: string
}
type Person = { name: string; logins: string[]; isSuper: boolean; sentences: string[] }
type Answer = { allowed: boolean; why: string; rules: Acl[] }

const kinds: Record<string, string[]> = {
  topic: ['read', 'write', 'create', 'delete', 'alter', 'describe', 'describe-configs', 'alter-configs'],
  group: ['read', 'delete', 'describe'],
  cluster: ['create', 'alter', 'describe', 'describe-configs', 'alter-configs', 'cluster-action'],
  txn: ['write', 'describe'],
}
const kindWords: Record<string, string> = {
  group: 'group ',
  txn: 'transactional id ',
  token: 'token ',
  user: 'user ',
}

const listed = (words: string[], last = 'and') =>
  words.length < 2 ? words.join() : `${words.slice(0, -1).join(', ')} ${last} ${words.at(-1)}`

function thing({ kind, name, match }: Acl): string {
  if (kind === 'cluster') return 'the cluster'
  if (match === 'prefix') return `each ${kind === 'txn' ? 'transactional id' : kind} ${name}…`
  return name === '*' ? `every ${kind === 'txn' ? 'transactional id' : kind}` : (kindWords[kind] ?? '') + name
}

/** Returns one sentence per resource, such as "may read and describe orders". */
function sentencesOf(acls: Acl[]): string[] {
  const found = new Map<string, { acl: Acl; operations: string[] }>()
  for (const acl of acls) {
    const key = [acl.access, acl.kind, acl.match, acl.host, acl.name].join(' ')
    const one = found.get(key) ?? { acl, operations: [] }
    one.operations.push(acl.operation === 'all' ? 'do everything with' : acl.operation)
    found.set(key, one)
  }
  return [...found.values()].map(({ acl, operations }) => {
    const isDenied = acl.access === 'deny'
    const what = listed(operations.sort(), isDenied ? 'or' : 'and')
    const from = acl.host === '*' ? '' : ` from ${acl.host}`
    return `may ${isDenied ? 'not ' : ''}${what} ${thing(acl)}${from}`
  })
}

/** The permissions of the NATS configuration. */
function permitted({ permissions, account }: User): string[] {
  const rules: Rules = permissions ? JSON.parse(permissions) : {}
  const found = account && account !== '$G' ? [`is in the account ${account}`] : []
  for (const [verb, allow, deny] of [
    ['publish', rules.publish, rules.publish_deny],
    ['subscribe', rules.subscribe, rules.subscribe_deny],
  ] as const) {
    if (allow) found.push(allow.length ? `may ${verb} to ${listed(allow)}` : `may not ${verb}`)
    if (deny?.length) found.push(`may not ${verb} to ${listed(deny, 'or')}`)
  }
  return found
}

const people = new Live(async (): Promise<Person[]> => {
  const [users, acls] = await Promise.all([
    rows<User>('select * from sys.users'),
    rows<Acl>('select * from sys.acls order by kind, name'),
  ])
  const names = new Set([...users, ...acls.map(({ user }) => ({ name: user }))].map(({ name }) => name))
  return [...names].sort().map((name) => {
    const known = users.filter((user) => user.name === name)
    return {
      name,
      logins: known.map(({ login, account }) => (account ? `${login} (NATS)` : login)),
      isSuper: known.some((user) => user.super),
      sentences: [
        ...known.flatMap(permitted),
        ...sentencesOf(acls.filter(({ user }) => user === name)),
      ],
    }
  })
}, 10000)

const nameOf = (name: string) => (name === '*' ? 'All users' : name)

/** Shows the result of `leat acl why`. */
function Why() {
  const { user = '', operation = 'read', kind = 'topic', name = '' } = place.value.query
  const [answer, setAnswer] = useState<Answer | null>(null)
  const [fault, setFault] = useState<Fault | null>(null)
  const resource = kind === 'cluster' ? 'kafka-cluster' : name
  const put = (more: Record<string, string>) => {
    setAnswer(null)
    ask(more)
  }
  const find = async (event: Event) => {
    event.preventDefault()
    setFault(null)
    try {
      const query = new URLSearchParams({ user, operation, kind, name: resource })
      setAnswer(JSON.parse(await get(`api/v1/acls/why?${query}`)))
    } catch (error) {
      setFault(error as Fault)
    }
  }
  return (
    <section class="sect" aria-label="Check access">
      <header>
        <h2>Check access</h2>
      </header>
      <form class="fields-row" onSubmit={find}>
        <label class="field">
          <span>User</span>
          <input
            required
            spellcheck={false}
            value={user}
            onInput={(event) => put({ user: event.currentTarget.value })}
          />
        </label>
        <label class="field">
          <span>may</span>
          <select
            value={operation}
            onChange={(event) => put({ operation: event.currentTarget.value })}
          >
            {kinds[kind]?.map((word) => (
              <option key={word}>{word}</option>
            ))}
          </select>
        </label>
        <label class="field">
          <span>the</span>
          <select
            value={kind}
            onChange={(event) => {
              const next = event.currentTarget.value
              put({ kind: next, operation: kinds[next].includes(operation) ? operation : 'describe' })
            }}
          >
            <option value="topic">topic</option>
            <option value="group">group</option>
            <option value="cluster">cluster</option>
            <option value="txn">transactional id</option>
          </select>
        </label>
        {kind !== 'cluster' && (
          <label class="field">
            <span>named</span>
            <input
              required
              spellcheck={false}
              value={name}
              onInput={(event) => put({ name: event.currentTarget.value })}
            />
          </label>
        )}
        <button class="btn main">Check</button>
      </form>
      <Failed fault={fault} />
      {answer && (
        <div role="status" class="why">
          <p>
            <strong>{answer.allowed ? 'Yes' : 'No'}</strong>: {answer.why}.
          </p>
          {answer.rules.map((acl, index) => (
            <p key={index}>
              {nameOf(acl.user)} {sentencesOf([acl])}.
            </p>
          ))}
          <Command
            text={`leat acl why ${shell(user)} ${operation} ${shell(kind === 'topic' ? name : `${kind}:${resource}`)}`}
          />
        </div>
      )}
    </section>
  )
}

export function Users() {
  const list = useLive(people)
  const hasAcls = about.value.acls
  return (
    <main class="page">
      <div class="head">
        <div>
          <h1>Users and ACLs</h1>
          <p>
            {hasAcls
              ? 'Operations that no ACL allows are limited to super users.'
              : 'ACLs are disabled: any client that can connect has full access to topics and groups.'}
          </p>
        </div>
      </div>
      <Failed fault={people.fault.value} retry={() => people.now()} />
      {hasAcls && <Why />}
      {!list ? (
        !people.fault.value && <Waiting />
      ) : list.length === 0 ? (
        <Empty title="There are no users">
          <div class="cmds">
            <Command text="leat user create alice" />
          </div>
        </Empty>
      ) : (
        <section class="sect" aria-label="Users">
          <header>
            <h2>{plural(list.length, 'user')}</h2>
          </header>
          <table class="table tall">
            <thead>
              <tr>
                <th>User</th>
                <th class="only-wide">Logs in with</th>
                <th class="grow">Permissions</th>
              </tr>
            </thead>
            <tbody>
              {list.map(({ name, logins, isSuper, sentences }) => (
                <tr key={name}>
                  <td>{nameOf(name)}</td>
                  <td class="only-wide">{logins.join(', ')}</td>
                  <td class="grow">
                    {isSuper && <p>is a super user: may do everything</p>}
                    {sentences.map((sentence) => (
                      <p key={sentence}>{sentence}</p>
                    ))}
                    {!isSuper && sentences.length === 0 && (
                      <p class="quiet">{hasAcls ? 'no ACL' : 'may do everything'}</p>
                    )}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </section>
      )}
    </main>
  )
}
