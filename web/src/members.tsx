// The members of a Kafka group, with their hosts and assignments.
// SPDX-License-Identifier: Apache-2.0
import * as kafka from './kafka'
import { type Group, useOwnLive } from './live'
import { Loaded, Section, Table } from './table'
import { Decoder } from './wire'

type Assigned = { name: string; partitions: number[] }
type Member = { id: string; instance?: string | null; client: string; host: string }
type Described = Member & { assigned: Assigned[] }

/** Decodes the assignment of the classic consumer protocol, which is empty during a rebalance. */
function classicAssignment(bytes: Uint8Array): Assigned[] {
  const decoder = new Decoder(bytes)
  const list = <T,>(item: () => T) => {
    const items = []
    for (let left = decoder.integer(4); left > 0; left--) items.push(item())
    return items
  }
  try {
    decoder.integer(2)
    return list(() => ({
      name: decoder.text(decoder.integer(2)),
      partitions: list(() => decoder.integer(4)),
    }))
  } catch {
    return []
  }
}

async function membersOf({ name, type }: Group): Promise<Described[]> {
  const request = { names: [name], operations: false }
  if (type === 'streams')
    return (await kafka.describeStreamsGroups(request)).groups[0].members.map((member) => ({
      ...member,
      assigned: member.assignment.active.map((task) => ({
        ...task,
        name: `subtopology ${task.name}`,
      })),
    }))
  try {
    const describe = type === 'share' ? kafka.describeShareGroups : kafka.describeConsumerGroups
    return (await describe(request)).groups[0].members.map((member) => ({
      ...member,
      assigned: member.assignment.topics,
    }))
  } catch (error) {
    if ((error as kafka.KafkaFault).code !== kafka.GROUP_ID_NOT_FOUND) throw error
  }
  const [{ protocol, members }] = (await kafka.describeClassicGroups(request)).groups
  return members.map((member) => ({
    ...member,
    assigned: protocol === 'consumer' ? classicAssignment(member.assignment) : [],
  }))
}

const Assignment = ({ assigned }: Described) =>
  assigned.length === 0 ? (
    <span class="quiet">none</span>
  ) : (
    assigned.map(({ name, partitions }) => (
      <p key={name}>
        {name}: {partitions.toSorted((a, b) => a - b).join(', ')}
      </p>
    ))
  )

export function Members({ group }: { group: Group }) {
  const { name, type, state, members } = group
  const live = useOwnLive(() => membersOf(group), [name, type, state, members], 5000)
  return (
    <Section title="Members">
      <Loaded live={live} empty="The group has no members">
        {(list) => (
          <Table
            items={list}
            class="tall"
            columns={[
              ['Client', 'wraps', ({ client }) => client],
              ['Host', '', ({ host }) => host.replace(/^\//, '')],
              ['Assigned partitions', 'grow', Assignment],
              list.some(({ instance }) => instance) && ['Instance', 'only-wide', (m) => m.instance],
              ['Member id', 'mono quiet only-large', ({ id }) => id],
            ]}
          />
        )}
      </Loaded>
    </Section>
  )
}
