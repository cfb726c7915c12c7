// Users, their permissions as sentences, and a form that explains an ACL decision.
// SPDX-License-Identifier: Apache-2.0
import { useEffect, useState } from 'preact/hooks'
import { about, emptyTitle } from '../about'
import { type Acl, AclForm, kinds, MECHANISMS, operations } from '../access'
import { removeAcls, removeUser, UserForm } from '../access'
import { type Fault, get, rows } from '../api'
import { Action, Confirm } from '../confirm'
import { Live, useLive } from '../live'
import { isForMask, Masks, masks } from '../masks'
import { Command, Empty, Failed, optionsOf, say, Waiting } from '../parts'
import { ask, place } from '../route'
import { PageHead, Section, Table } from '../table'
import { compareNames, plural, shell } from '../words'

type Rules = { [name in 'publish' | 'publish_deny' | 'subscribe' | 'subscribe_deny']?: string[] }
type User = {
  name: string
  login: string
  source: string
  super: number
  account: string | null
  permissions: string | null
}
/** acls is empty for a permission that the configuration file grants. */
type Sentence = { text: string; acls: Acl[] }
type Person = { name: string; users: User[]; sentences: Sentence[] }
type Answer = { allowed: boolean; why: string; rules: Acl[] }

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
  if (match === 'prefix')
    return `every ${kind === 'txn' ? 'transactional id' : kind} whose name starts with ${name}`
  return name === '*' ? `every ${kind === 'txn' ? 'transactional id' : kind}` : (kindWords[kind] ?? '') + name
}

/** Returns one sentence per resource, such as "may read and describe orders". */
function sentencesOf(all: Acl[]): Sentence[] {
  const found = new Map<string, Acl[]>()
  for (const acl of all) {
    const key = [acl.access, acl.kind, acl.match, acl.host, acl.name].join(' ')
    found.set(key, [...(found.get(key) ?? []), acl])
  }
  return [...found.values()].map((acls) => {
    const [acl] = acls
    const isDenied = acl.access === 'deny'
    const verbs = acls.map(({ operation }) => (operation === 'all' ? 'do anything with' : operation))
    const what = listed(verbs.sort(), isDenied ? 'or' : 'and')
    const from = acl.host === '*' ? '' : ` from ${acl.host}`
    return { text: `may ${isDenied ? 'not ' : ''}${what} ${thing(acl)}${from}`, acls }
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
  return [...names].sort(compareNames).map((name) => {
    const known = users.filter((user) => user.name === name)
    return {
      name,
      users: known,
      sentences: [
        ...known.flatMap(permitted).map((text) => ({ text, acls: [] })),
        ...sentencesOf(acls.filter(({ user }) => user === name)),
      ],
    }
  })
}, 10000)

const nameOf = (name: string) => (name === '*' ? 'All users' : name)

/** Shows the result of `leat acl why`. */
function Why({ state }: { state: string }) {
  const { user = '', operation = 'read', kind = 'topic', name = '' } = place.value.query
  const [answer, setAnswer] = useState<Answer | null>(null)
  const [fault, setFault] = useState<Fault | null>(null)
  const [asked, setAsked] = useState<{ query: string } | null>(null)
  const resource = kind === 'cluster' ? 'kafka-cluster' : name
  const put = (more: Record<string, string>) => {
    setAnswer(null)
    setAsked(null)
    ask(more)
  }
  const query = new URLSearchParams({ user, operation, kind, name: resource }).toString()
  useEffect(() => {
    if (asked?.query !== query) {
      setAnswer(null)
      return
    }
    let isCurrent = true
    setFault(null)
    get(`api/v1/acls/why?${query}`)
      .then((text) => isCurrent && setAnswer(JSON.parse(text)))
      .catch((error: Fault) => {
        if (!isCurrent) return
        setAnswer(null)
        setFault(error)
      })
    return () => {
      isCurrent = false
    }
  }, [asked, query, state])
  const find = (event: Event) => {
    event.preventDefault()
    setAsked({ query })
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
            {optionsOf(operations[kind] ?? [])}
          </select>
        </label>
        <label class="field">
          <span>the</span>
          <select
            value={kind}
            onChange={(event) => {
              const next = event.currentTarget.value
              const isValid = operations[next].includes(operation)
              put({ kind: next, operation: isValid ? operation : 'describe' })
            }}
          >
            {optionsOf(kinds)}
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
            <strong>{answer.allowed ? 'Yes' : 'No'}</strong>: {answer.why.replace(/\.$/, '')}.
          </p>
          {answer.rules.map((acl, index) => (
            <p key={index}>
              {nameOf(acl.user)} {sentencesOf([acl])[0].text}.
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

const renew = () => void people.now()

function Permission({ name, sentence }: { name: string; sentence: Sentence }) {
  // Removing READ from a masked user must leave the mask in effect.
  const others = sentence.acls.filter((acl) => !isForMask(acl))
  const { text, acls } = others.length > 0 ? sentencesOf(others)[0] : sentence
  const remove = async () => {
    say(`Deleted ${plural(await removeAcls(acls), 'ACL')}`)
    renew()
  }
  return (
    <div>
      {sentence.text}{' '}
      {acls.length > 0 && (
        <Action label="Remove…" name={`Remove: ${nameOf(name)} ${text}…`} class="link">
          {(close) => (
            <Confirm
              title={`Delete ${plural(acls.length, 'ACL')}?`}
              verb="Delete"
              isBad
              run={remove}
              onClose={close}
            >
              This rule will no longer apply: {nameOf(name)} {text}.
            </Confirm>
          )}
        </Action>
      )}
    </div>
  )
}

function Permissions({ name, users, sentences }: Person) {
  const isSuper = users.some((user) => user.super)
  return (
    <>
      {isSuper && <p>is a super user and may do anything</p>}
      {sentences.map((sentence) => (
        <Permission key={sentence.text} name={name} sentence={sentence} />
      ))}
      {!isSuper && sentences.length === 0 && (
        <p class="quiet">{about.value.acls ? 'no ACL' : 'may do anything'}</p>
      )}
    </>
  )
}

/** Users of the configuration file can be changed only in that file. */
function UserActions({ name, users, sentences }: Person) {
  const logins = users.map(({ login }) => login).filter((login) => MECHANISMS.includes(login))
  if (logins.length === 0) return null
  const acls = sentences.flatMap((sentence) => sentence.acls).length
  const remove = async () => {
    const { summary } = await removeUser(name).finally(renew)
    say(summary ? `Deleted user ${name}. ${summary}` : `Deleted user ${name}`)
  }
  return (
    <div class="links">
      <Action label="Password…" name={`Change the password of ${name}…`} class="link">
        {(close) => <UserForm user={name} onDone={renew} onClose={close} />}
      </Action>
      <Action label="Delete…" name={`Delete user ${name}…`} class="link">
        {(close) => (
          <Confirm
            title={`Delete ${name}?`}
            verb={`Delete ${name}`}
            name={name}
            isBad
            run={remove}
            onClose={close}
          >
            The credentials of {name} for {listed(logins)} will be deleted, and the user's console
            sessions end. {acls > 0 && `The user loses ${plural(acls, 'ACL')}, and every mask. `}This
            cannot be undone.
          </Confirm>
        )}
      </Action>
    </div>
  )
}

/** Lists each login method once, with its protocols if the configuration file defines it. */
const loginsOf = ({ users }: Person) =>
  [...new Set(users.map(({ login }) => login))]
    .map((method) => {
      const protocols = users
        .filter(({ login, source }) => login === method && source === 'configuration')
        .map(({ account }) => (account ? 'NATS' : 'Kafka'))
      return protocols.length > 0 ? `${method} for ${listed([...new Set(protocols)])}` : method
    })
    .join(', ')

export function Users() {
  const list = useLive(people)
  const hasAcls = about.value.acls
  // Listing masks needs the same right as listing ACLs, and every masked user has an ACL.
  const seesAcls = list?.some(({ sentences }) => sentences.some(({ acls }) => acls.length > 0))
  const existing = list?.filter(({ users }) => users.length > 0).map(({ name }) => name)
  return (
    <main class="page">
      <PageHead
        title="Users and ACLs"
        about={
          hasAcls
            ? 'Operations that no ACL allows are limited to super users.'
            : 'ACLs are disabled: any client that can connect has full access to topics and groups.'
        }
      >
        {hasAcls && (
          <Action label="New ACL…">{(close) => <AclForm onDone={renew} onClose={close} />}</Action>
        )}
        <Action label="New user…" class="btn main">
          {(close) => <UserForm existing={existing} onDone={renew} onClose={close} />}
        </Action>
      </PageHead>
      <Failed fault={people.fault.value} retry={renew} />
      {/* A change of the ACLs or masks repeats the check. */}
      {hasAcls && <Why state={JSON.stringify([list, masks.value.value?.map((mask) => mask.definition)])} />}
      {!list ? (
        !people.fault.value && <Waiting />
      ) : list.length === 0 ? (
        <Empty title={emptyTitle('There are no users')}>
          {about.value.may_describe && <Command text="leat user create alice" />}
        </Empty>
      ) : (
        <Section title={plural(list.length, 'user')}>
          <Table
            items={list}
            class="tall"
            keyOf={({ name }) => name}
            columns={[
              ['User', 'wraps', ({ name }) => nameOf(name)],
              ['Logs in with', 'only-wide', loginsOf],
              ['Permissions', 'grow apart', Permissions],
              ['(Actions)', '', UserActions],
            ]}
          />
        </Section>
      )}
      {(seesAcls || (hasAcls && about.value.may_describe)) && <Masks onChange={renew} />}
    </main>
  )
}
