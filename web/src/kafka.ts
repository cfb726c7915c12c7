// Administrative Kafka requests. The server relays them on behalf of the console's user.
// SPDX-License-Identifier: Apache-2.0
import { Fault, send } from './api'
import { type Decoded, Decoder, encode, type Shape } from './wire'

export const GROUP_ID_NOT_FOUND = 69
const TIMEOUT_MS = 30000
const TOPIC = 2

/** For errors that arrive without a message. */
const errors: Record<number, string> = {
  1: 'The offset is out of range.',
  3: 'The topic or partition does not exist.',
  5: 'The partition has no leader.',
  6: 'The leader of the partition is changing. Try again.',
  7: 'The request timed out. It may still take effect.',
  14: 'The group coordinator is loading. Try again.',
  15: 'The group coordinator is not available.',
  16: 'The coordinator of the group is changing. Try again.',
  17: 'The topic is internal, or its name is invalid.',
  29: 'You are not authorized for this operation on the topic.',
  30: 'You are not authorized for this operation on the group.',
  31: 'You are not authorized for this operation on the cluster.',
  44: "The topic's settings do not permit this. Its cleanup.policy must include delete.",
  68: 'The group has active members. Stop them first.',
  [GROUP_ID_NOT_FOUND]: 'The group does not exist.',
}

export class KafkaFault extends Fault {
  constructor(
    readonly code: number,
    message?: string | null,
  ) {
    const isDenied = code >= 29 && code <= 31
    super(message || errors[code] || `Kafka error ${code}.`, isDenied ? 403 : 400)
  }
}

/** Throws the first error at any depth of a response. */
function check(part: unknown) {
  if (typeof part !== 'object' || part === null || part instanceof Uint8Array) return
  const { error, message } = part as { error?: number; message?: string }
  if (error) throw new KafkaFault(error, message)
  Object.values(part).forEach(check)
}

type Api = [route: 'describe' | 'alter', key: number, version: number]

/** Defines an API by the fields of its request, and those of its response after the throttle time. */
const define =
  <const Request extends Shape, const Response extends Record<string, Shape>>(
    [route, key, version]: Api,
    request: Request,
    response: Response,
    { keepsErrors } = { keepsErrors: false },
  ) =>
  async (fields: Nullable<Decoded<Request>>) => {
    const client = new TextEncoder().encode('leat-console')
    const header = { key: 'int16', version: 'int16', id: 'int32', size: 'int16' } as const
    // Unlike all other strings, the client id has a 16-bit length.
    const start = encode(header, { key, version, id: 0, size: client.length }).slice(0, -1)
    const body = Uint8Array.from([...start, ...client, 0, ...encode(request, fields)])
    const answer = await send(`api/v1/kafka/${route}`, { method: 'POST', body })
    const decoder = new Decoder(new Uint8Array(await answer.arrayBuffer()))
    decoder.read({ id: 'int32' })
    const decoded = decoder.read({ throttle: 'int32', ...response })
    if (!keepsErrors) check(decoded)
    return decoded as Decoded<Response>
  }

/** Arrays in requests may be null. */
type Nullable<T> = T extends Uint8Array
  ? T
  : T extends (infer Item)[]
    ? Nullable<Item>[] | null
    : { [Field in keyof T]: Nullable<T[Field]> }

const result = { error: 'int16', message: 'string?' } as const
const resource = { type: 'int8', name: 'string' } as const
const setting = { name: 'string', value: 'string?' } as const
const settingState = { ...setting, isFixed: 'bool', source: 'int8', isSensitive: 'bool' } as const

// --- topics ---

const describeConfigs = define(
  ['describe', 32, 4],
  { resources: [{ ...resource, keys: ['string'] }], synonyms: 'bool', documentation: 'bool' },
  {
    results: [
      {
        ...result,
        ...resource,
        configs: [
          {
            ...settingState,
            synonyms: [{ ...setting, source: 'int8' }],
            type: 'int8',
            documentation: 'string?',
          },
        ],
      },
    ],
  },
)
export const describeSettings = async (name: string) =>
  (
    await describeConfigs({
      resources: [{ type: TOPIC, name, keys: null }],
      synonyms: true,
      documentation: true,
    })
  ).results[0].configs

const alterConfigs = define(
  ['alter', 44, 1],
  {
    resources: [{ ...resource, configs: [{ name: 'string', operation: 'int8', value: 'string?' }] }],
    isDryRun: 'bool',
  },
  { results: [{ ...result, ...resource }] },
)
/** A null value restores the default. */
export const alterSetting = (topic: string, name: string, value: string | null) =>
  alterConfigs({
    resources: [
      { type: TOPIC, name: topic, configs: [{ name, operation: value === null ? 1 : 0, value }] },
    ],
    isDryRun: false,
  })

const createTopics = define(
  ['alter', 19, 7],
  {
    topics: [
      { name: 'string', partitions: 'int32', replicas: 'int16', plan: [{}], configs: [setting] },
    ],
    timeout: 'int32',
    isDryRun: 'bool',
  },
  {
    topics: [
      {
        name: 'string',
        id: 'uuid',
        ...result,
        partitions: 'int32',
        replicas: 'int16',
        configs: [settingState],
      },
    ],
  },
)
type NewTopic = {
  name: string
  partitions: number
  /** -1 for the server's default. */
  replicas: number
  configs: Decoded<typeof setting>[]
}
export const createTopic = (topic: NewTopic) =>
  createTopics({ topics: [{ ...topic, plan: [] }], timeout: TIMEOUT_MS, isDryRun: false })

const createPartitions = define(
  ['alter', 37, 3],
  { topics: [{ name: 'string', count: 'int32', plan: [{}] }], timeout: 'int32', isDryRun: 'bool' },
  { results: [{ name: 'string', ...result }] },
)
export const growTopic = (name: string, count: number) =>
  createPartitions({ topics: [{ name, count, plan: null }], timeout: TIMEOUT_MS, isDryRun: false })

const deleteRecords = define(
  ['alter', 21, 2],
  {
    topics: [{ name: 'string', partitions: [{ partition: 'int32', offset: 'int64' }] }],
    timeout: 'int32',
  },
  { topics: [{ name: 'string', partitions: [{ id: 'int32', start: 'int64', error: 'int16' }] }] },
  { keepsErrors: true },
)
/** Deletes the records before each offset. Each partition succeeds or fails by itself, and the
    result lists the failures. */
export async function trimTopic(name: string, partitions: { partition: number; offset: number }[]) {
  const { topics } = await deleteRecords({ topics: [{ name, partitions }], timeout: TIMEOUT_MS })
  const failed = topics.flatMap((topic) => topic.partitions).filter(({ error }) => error)
  return failed.map(({ id, error }) => ({ partition: id, fault: new KafkaFault(error) }))
}

// --- groups ---

export const deleteGroups = define(
  ['alter', 42, 2],
  { names: ['string'] },
  { results: [{ name: 'string', error: 'int16' }] },
)

const groupNames = { names: ['string'], operations: 'bool' } as const
const group = { ...result, name: 'string', state: 'string' } as const
const epochs = { epoch: 'int32', assignmentEpoch: 'int32' } as const
const client = { client: 'string', host: 'string' } as const
const assignment = { topics: [{ id: 'uuid', name: 'string', partitions: ['int32'] }] } as const
const defineGroup = <const Fields extends Record<string, Shape>>(api: Api, fields: Fields) =>
  define(api, groupNames, { groups: [{ ...group, ...fields, operations: 'int32' }] })

export const describeClassicGroups = defineGroup(['describe', 15, 6], {
  protocol: 'string',
  assignor: 'string',
  members: [
    { id: 'string', instance: 'string?', ...client, subscription: 'bytes', assignment: 'bytes' },
  ],
})

export const describeConsumerGroups = defineGroup(['describe', 69, 0], {
  ...epochs,
  assignor: 'string',
  members: [
    {
      id: 'string',
      instance: 'string?',
      rack: 'string?',
      epoch: 'int32',
      ...client,
      topics: ['string'],
      pattern: 'string?',
      assignment,
      target: assignment,
    },
  ],
})

export const describeShareGroups = defineGroup(['describe', 77, 1], {
  ...epochs,
  assignor: 'string',
  members: [
    { id: 'string', rack: 'string?', epoch: 'int32', ...client, topics: ['string'], assignment },
  ],
})

const tasks = [{ name: 'string', partitions: ['int32'] }] as const
const taskAssignment = { active: tasks, standby: tasks, warmup: tasks } as const
const taskOffsets = [{ name: 'string', partition: 'int32', offset: 'int64' }] as const
const topicInfos = [
  { name: 'string', partitions: 'int32', replicas: 'int16', configs: [setting] },
] as const
export const describeStreamsGroups = defineGroup(['describe', 89, 0], {
  ...epochs,
  'topology?': {
    epoch: 'int32',
    subtopologies: [
      {
        id: 'string',
        sources: ['string'],
        sinks: ['string'],
        changelogs: topicInfos,
        repartitions: topicInfos,
      },
    ],
  },
  members: [
    {
      id: 'string',
      epoch: 'int32',
      instance: 'string?',
      rack: 'string?',
      ...client,
      topologyEpoch: 'int32',
      process: 'string',
      'endpoint?': { host: 'string', port: 'int16' },
      tags: [setting],
      offsets: taskOffsets,
      endOffsets: taskOffsets,
      assignment: taskAssignment,
      target: taskAssignment,
      isClassic: 'bool',
    },
  ],
})

// --- users and ACLs ---

const acl = {
  kind: 'int8',
  name: 'string',
  match: 'int8',
  principal: 'string',
  host: 'string',
  operation: 'int8',
  access: 'int8',
} as const
export const createAcls = define(['alter', 30, 3], { acls: [acl] }, { results: [result] })
export const deleteAcls = define(
  ['alter', 31, 3],
  { acls: [acl] },
  { results: [{ ...result, deleted: [{ ...result, ...acl }] }] },
)

// --- the cluster ---

export const describeCluster = define(
  ['describe', 60, 2],
  { operations: 'bool', endpointType: 'int8', fenced: 'bool' },
  {
    ...result,
    endpointType: 'int8',
    id: 'string',
    controller: 'int32',
    brokers: [{ id: 'int32', host: 'string', port: 'int32', rack: 'string?', isFenced: 'bool' }],
    operations: 'int32',
  },
)

const listReassignments = define(
  ['describe', 46, 0],
  { timeout: 'int32', topics: [{}] },
  {
    ...result,
    topics: [
      {
        name: 'string',
        partitions: [
          { partition: 'int32', replicas: ['int32'], adding: ['int32'], removing: ['int32'] },
        ],
      },
    ],
  },
)
export const listMoves = async () =>
  (await listReassignments({ timeout: TIMEOUT_MS, topics: null })).topics.flatMap(
    ({ name, partitions }) => partitions.map((move) => ({ topic: name, ...move })),
  )

const alterReassignments = define(
  ['alter', 45, 0],
  {
    timeout: 'int32',
    topics: [{ name: 'string', partitions: [{ partition: 'int32', replicas: ['int32'] }] }],
  },
  { ...result, topics: [{ name: 'string', partitions: [{ partition: 'int32', ...result }] }] },
)
/** Null replicas cancel the partition's move. */
export const movePartition = (name: string, partition: number, replicas: number[] | null) =>
  alterReassignments({
    timeout: TIMEOUT_MS,
    topics: [{ name, partitions: [{ partition, replicas }] }],
  })
