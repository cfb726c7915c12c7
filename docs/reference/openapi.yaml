# The HTTP API of leatd. test/docs/openapi.py calls the operations in the order of this file.
# SPDX-License-Identifier: Apache-2.0
openapi: 3.1.0
info:
  title: Leat
  version: v1
  license: {name: Apache License 2.0, identifier: Apache-2.0}
  description: |
    The routes of leatd's HTTP port. docs/http.md is an introduction.

    A server whose clients must all authenticate requires a login or a client certificate here too.
    Any other server answers a client without a login only if it is on the same machine or in
    `console { trusted_networks }`.
    ACLs, subject permissions, accounts and masks apply as for Kafka and NATS clients.

    The operations with `x-cluster` exist only on a broker of a cluster. A build without the
    console lacks those with the tags `topics` and `jetstream`, `/api/v1/cluster/leaves`, and those
    with the tag `server` except those below `/api/v1/bucket`.
servers:
  - url: http://localhost:8222
security: [{password: []}, {token: []}, {session: []}, {}]

tags:
  - {name: server, description: Logins and facts about the node.}
  - {name: topics, description: Topics and consumer groups.}
  - {name: records, description: Writing and following records and messages.}
  - {name: sql, description: Queries and continuous queries.}
  - {name: dashboards, description: Dashboards. See docs/console.md.}
  - {name: jetstream, description: Streams and buckets.}
  - {name: users, description: Stored users. See docs/authentication.md.}
  - {name: masks, description: Field masking. See docs/privacy.md.}
  - {name: mqtt, description: The sessions of MQTT clients.}
  - {name: cluster, description: Repair and balancing. Moving local topics into the cluster.}
  - name: monitoring
    description: >-
      Health and metrics. They need a login if clients do, unless `monitoring { login: false }`
      is set. `/healthz` never does.
  - name: NATS monitoring
    description: The routes in `x-routes` follow nats-server. They have the logins of `monitoring`.
    externalDocs: {url: 'https://docs.nats.io/running-a-nats-service/nats_admin/monitoring'}
    x-routes: [/varz, /connz, /subsz, /subscriptionsz, /routez, /gatewayz, /leafz, /accountz,
               /accstatz, /jsz]
  - name: schema registry
    description: The routes at and below `x-routes` follow Confluent's. See docs/schemas.md.
    externalDocs: {url: 'https://docs.confluent.io/platform/current/schema-registry/develop/api.html'}
    x-routes: [/subjects, /schemas, /config, /mode, /compatibility, /contexts, /v1/metadata,
               /associations]
  - name: Iceberg catalogue
    description: The routes below `x-routes` follow Iceberg's REST catalogue. See docs/iceberg.md.
    externalDocs: {url: 'https://iceberg.apache.org/rest-catalog-spec/'}
    x-routes: [/iceberg/v1]

components:
  securitySchemes:
    password: {type: http, scheme: basic, description: The password of a Kafka or NATS user.}
    token: {type: http, scheme: bearer, description: 'The token of `authorization { token }`.'}
    session: {type: apiKey, in: header, name: Leat-Session, description: From /api/v1/login.}
  responses:
    Empty: &empty
      description: The change is complete.
      content: {application/json: {schema: {type: object, properties: {}}}}
    Failure: &failure
      description: |
        - 400: A parameter or the body is invalid.
        - 401: The login is missing or wrong.
        - 403: The user lacks a right, the client's network is not trusted, or a web page of
          another origin has sent a change.
        - 404 or 405: The server does not have the route or the method. With
          `console { read_only: true }`, a change gets one of these or 403.
        - 413: The body is too large.
        - 503: The server cannot complete the request now. A change may have taken effect.

        A request that is refused before it reaches its route gets plain text.
      content: &error
        application/json:
          schema:
            type: object
            required: [error]
            properties:
              error:
                type: object
                required: [message]
                properties:
                  message: &string {type: string}
                  offset: {type: integer, description: The position of the error in a statement.}
        text/plain: {schema: *string}
    ProxyFailure: &proxy_failure
      description: No record was written. The statuses are those of the other routes, and 415 and 422.
      content:
        application/json: &proxy_error
          schema:
            type: object
            required: [error_code, message]
            properties: {error_code: &integer {type: integer}, message: *string}
        application/vnd.kafka.v2+json: *proxy_error
        text/plain: {schema: *string}
    Metrics: &metrics
      description: The text format of Prometheus. docs/reference/metrics.md lists the metrics.
      content: {text/plain: {schema: {type: string, pattern: '# TYPE '}}}
    Pieces: &pieces
      description: JetStream has acknowledged every message.
      content:
        application/json:
          schema:
            type: object
            required: [pieces]
            properties: {pieces: {type: integer, description: The number of messages.}}
    JetStream: &jetstream
      description: The reply of the JetStream API.
      content:
        application/json:
          schema: {type: object, required: [type], properties: {type: *string},
                   additionalProperties: true}
    JetStreamFailure: &refusal
      description: >-
        JetStream has refused the request, and `error` has its `code` and `description`. If the
        request was refused earlier, `error` has a `message`.
      content:
        application/json:
          schema:
            type: object
            required: [error]
            additionalProperties: true
            properties:
              type: *string
              error:
                type: object
                properties: {code: *integer, err_code: *integer, description: *string,
                             message: *string}
        text/plain: {schema: *string}
    Kafka: &kafka
      description: A Kafka response without its length. Its error codes do not change the status.
      content: {application/octet-stream: {}}
    MaskChange: &mask_change
      description: The change is stored.
      content:
        application/json:
          schema:
            type: object
            required: [name, warnings]
            properties: {name: *string, warnings: &strings {type: array, items: *string}}
    Progress: &progress
      description: Repeat the request until the state is `moved`.
      content:
        application/json:
          schema:
            type: object
            required: [state, bytes, why]
            properties: {state: {enum: [waits, copies, moved]}, bytes: *integer, why: *string}
  schemas:
    Health: &health
      type: object
      required: [status]
      properties:
        status: {enum: [ok, unavailable, error]}
        status_code: *integer
        error: *string
        errors: &objects {type: array, items: {type: object}}
        warning: *string
    Mask: &mask
      type: object
      description: A mask has either `topic` or `prefix`.
      properties:
        topic: *string
        prefix: *string
        rules: {type: array, items: *string, description: Each has the form FIELD=METHOD.}
        others: {enum: [keep, 'null'], default: 'null',
                 description: What happens to the fields and headers without a rule.}
        unparsable: {enum: [omit, stop], description: What happens at a record that is unreadable.}
        users: {type: array, items: *string, readOnly: true}
    Load: &load
      type: object
      properties: {replicas: *integer, bytes: *integer, write_rate: *integer, leaders: *integer,
                   leader_write_rate: *integer}
    Plan: &plan
      type: object
      required: [mode, leader, requested, hold, nodes, planned, blocked, actions]
      properties:
        mode: *string
        leader: {type: integer, description: The id of the node that executes the plan.}
        requested: {type: boolean, description: A balancing has been requested.}
        hold: {type: string, description: 'Why nothing may move now, or empty.'}
        nodes:
          type: array
          items:
            type: object
            properties: {id: *integer, rack: *string, disk_bytes: *integer,
                         state: {enum: [active, leaving, fenced, closed]},
                         disk_used_bytes: *integer, disk_full_in_ms: *integer,
                         before: *load, after: *load}
        planned_count: *integer
        planned:
          type: array
          items:
            type: object
            properties: {topic: *string, partition: *integer, reason: *string, from: *integer,
                         to: *integer, size: *integer, further_replicas: *integer}
        blocked_count: *integer
        blocked:
          type: array
          items: {type: object, properties: {topic: *string, partition: *integer, why: *string}}
        actions:
          type: array
          description: The moves in progress, and then the most recent ones.
          items:
            type: object
            properties: {topic: *string, partition: *integer, reason: *string, from: *integer,
                         to: *integer, copied: *integer}
            additionalProperties: true
  parameters:
    Topic: &topic {name: topic, in: query, required: true, schema: *string, example: orders}
    PathTopic: &path_topic {name: topic, in: path, required: true, schema: *string, example: orders}
    Group: &group {name: group, in: query, schema: *string, example: billing,
                   description: The default is the group with the empty name.}
    Bucket: &bucket {name: bucket, in: query, required: true, schema: *string, example: files}
    Filter: &filter {name: subject, in: query, required: true, schema: *string, example: alerts.>}
    Account: &account {name: account, in: query, schema: {type: string, default: $G}}
    Headers: &headers
      {name: headers, in: query, schema: *string, example: 'trace:7',
       description: 'Lines of the form name:value.'}

paths:
  /api/v1/console:
    get:
      operationId: describeServer
      tags: [server]
      summary: Describe the node and the user
      parameters:
        - {name: settings, in: query, schema: *integer, description: Adds `topic_settings`.}
      responses:
        '200':
          description: The node's facts.
          content:
            application/json:
              schema:
                type: object
                required: [version, kafka_port, nats_port, user, node_id, nodes, read_only]
                properties:
                  version: *string
                  kafka_port: *integer
                  nats_port: *integer
                  user: &optional {type: [string, 'null']}
                  prefix: {type: [string, 'null'], description: The first token of topics' subjects.}
                  member: &boolean {type: boolean}
                  cluster: *boolean
                  mqtt: *boolean
                  leaves: *boolean
                  gateways: *boolean
                  acls: *boolean
                  may_describe: {type: boolean, description: The user has Describe on the cluster.}
                  node_id: *integer
                  cluster_name: *string
                  system_account: *boolean
                  nodes:
                    type: array
                    items:
                      type: object
                      properties: {id: *integer, name: *string, connected: *boolean}
                  read_only: *boolean
                  topic_settings:
                    type: object
                    description: The description of each setting of a topic, by its name.
                    additionalProperties: *string
        default: *failure
  /api/v1/login:
    post:
      operationId: login
      tags: [server]
      summary: Exchange a password for a session
      security: [{password: []}]
      responses:
        '200':
          description: The value for the header Leat-Session. Only this node accepts it.
          content:
            application/json:
              schema: {type: object, required: [session], properties: {session: *string}}
        default: *failure
  /api/v1/logout:
    post:
      operationId: logout
      tags: [server]
      summary: End the session of the request
      responses: {'200': *empty, default: *failure}
  /api/v1/acls/why:
    get:
      operationId: explainAcls
      tags: [server]
      summary: Explain which ACLs allow or deny an operation
      description: Needs Describe on the cluster.
      parameters:
        - {name: user, in: query, required: true, schema: *string, example: ana}
        - {name: operation, in: query, required: true, schema: *string, example: describe}
        - {name: kind, in: query, required: true, schema: *string, example: topic}
        - {name: name, in: query, required: true, schema: *string, example: orders}
        - {name: host, in: query, schema: *string, description: The IP address of the client.}
      responses:
        '200':
          description: The decision, and the ACLs that lead to it.
          content:
            application/json:
              schema:
                type: object
                required: [allowed, why, rules]
                properties:
                  allowed: *boolean
                  why: *string
                  rules:
                    type: array
                    items:
                      type: object
                      properties: {user: *string, access: {enum: [allow, deny]}, kind: *string,
                                   operation: *string, name: *string, host: *string,
                                   match: {enum: [whole, prefix]}}
        default: *failure
  /api/v1/acls/review:
    get:
      operationId: reviewAccess
      tags: [server]
      summary: List doubtful bindings, open accounts, and users who may have two passwords
      description: Needs Describe on the cluster, and omits the topics without DescribeConfigs.
      parameters:
        - {name: after, in: query, schema: *string, description: The `next` of the last response.}
      responses:
        '200':
          description: The list continues if there is a `next`.
          content:
            application/json:
              schema:
                type: object
                required: [findings]
                properties:
                  next: *string
                  findings:
                    type: array
                    items:
                      type: object
                      required: [kind, name]
                      properties: {kind: {enum: [binding, passwords, open]}, name: *string,
                                   subject: *string, user: *string}
        default: *failure
  /api/v1/connections/disconnect:
    post:
      operationId: disconnect
      tags: [server]
      summary: Close the connection of a client
      description: Needs Alter on the cluster.
      parameters:
        - {name: id, in: query, required: true, schema: *string,
           description: An id from sys.connections.}
      responses:
        '200': *empty
        '404': {description: The connection does not exist., content: *error}
        default: *failure
  /api/v1/bucket/test:
    post:
      operationId: testObjectStorage
      tags: [server]
      summary: Write, read, list and delete an object in the server's S3 bucket
      description: Needs Describe on the cluster. The route exists if a bucket is configured.
      responses:
        '200':
          description: The test has failed if there is a `problem`.
          content:
            application/json:
              schema:
                type: object
                required: [url]
                properties:
                  {url: *string, problem: *string, conditional_write: *boolean, warning: *string}
        default: *failure

  /api/v1/bucket/check:
    post:
      operationId: checkObjectStorage
      tags: [server]
      summary: Examine the objects of the next tiered partition
      description: >-
        Needs Alter on the cluster. Send an empty object first, and then the `topic` and
        `partition` of each response. The last response has only `held` and `overtaken`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {topic: *string, partition: *integer}
            example: {topic: orders, partition: 0}
      responses:
        '200':
          description: The offsets and sizes are those in the bucket.
          content:
            application/json:
              schema:
                type: object
                properties:
                  {topic: *string, partition: *integer, start: *integer, end: *integer,
                   size_bytes: *integer, retained_start: *integer, expired_bytes: *integer,
                   trash_bytes: *integer, problems: *integer, problem: *string, held: *boolean,
                   overtaken: *boolean}
        default: *failure

  /api/v1/bucket/trash:
    post:
      operationId: listObjectStorageTrash
      tags: [server]
      summary: Describe the next deleted topic in the trash
      description: >-
        Needs Alter on the cluster. Send an empty object first, and then the `id` of each
        response. The last response is empty.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties: {id: *string}
            example: {id: q1Sh-9_ISia_zwGINzRvyQ}
      responses:
        '200':
          description: With `problem`, the topic's name, partitions and cluster are unknown.
          content:
            application/json:
              schema:
                type: object
                properties:
                  {id: *string, topic: *string, partitions: *integer, cluster: *string,
                   size_bytes: *integer, deleted_ms: *integer, expires_ms: *integer,
                   problem: *string}
        default: *failure

  /api/v1/bucket/release:
    post:
      operationId: releaseObjectStorage
      tags: [server]
      summary: Let retention and deletions continue after a restore
      description: Needs Alter on the cluster.
      responses:
        '200':
          description: The bucket is not held.
          content:
            application/json:
              schema: {type: object}
        default: *failure

  /api/v1/topics/create:
    post:
      operationId: createTopic
      tags: [topics]
      summary: Create a topic
      description: Needs Create on the topic or the cluster.
      parameters:
        - *topic
        - {name: partitions, in: query, schema: {type: integer, minimum: 1}, example: 1}
      responses:
        '200': *empty
        '409': {description: The topic exists., content: *error}
        default: *failure
  /api/v1/publish:
    post:
      operationId: produce
      tags: [records]
      summary: Write one record
      description: Needs Write on the topic, which is not created.
      parameters:
        - *topic
        - {name: key, in: query, schema: *string, example: '17',
           description: It chooses the partition as in Kafka's Java client.}
        - {name: partition, in: query, schema: {type: integer, minimum: 0}}
        - *headers
        - {name: hex_headers, in: query, schema: *string,
           description: 'Entries of the form "NAME:VALUE," or "NAME," in hexadecimal.'}
        - {name: delete, in: query, schema: &switch {enum: [0, 1, false, true]},
           description: Writes a null value.}
      requestBody:
        description: The value, of any media type.
        content: {'*/*': {example: '{"total":12,"card":"4111111111111111"}'}}
      responses:
        '200':
          description: The record is on disk, and in a cluster on all in-sync replicas.
          content:
            application/json:
              schema:
                type: object
                required: [topic, partition, offset]
                properties: {topic: *string, partition: *integer, offset: *integer}
        '404': &no_topic {description: The topic does not exist., content: *error}
        '429':
          description: The request exceeds the quota producer_byte_rate.
          headers: {Retry-After: {schema: *integer}}
          content: *error
        default: *failure
  /topics/{topic}:
    post:
      operationId: produceV2
      tags: [records]
      summary: Write records as with version 2 of Confluent's REST Proxy
      parameters: [*path_topic]
      requestBody: &records_v2
        required: true
        content:
          application/vnd.kafka.json.v2+json:
            schema: &records
              type: object
              required: [records]
              properties:
                records:
                  type: array
                  maxItems: 100000
                  items: {type: object, properties: {key: {}, value: {}, partition: *integer}}
            example: {records: [{value: {total: 30}}]}
          application/vnd.kafka.binary.v2+json: {schema: *records}
      responses: &offsets_v2
        '200':
          description: A record was written only if its `error_code` is null.
          content:
            application/vnd.kafka.v2+json:
              schema:
                type: object
                required: [offsets]
                properties:
                  offsets:
                    type: array
                    items:
                      type: object
                      properties: {partition: &optional_integer {type: [integer, 'null']},
                                   offset: *optional_integer, error_code: *optional_integer,
                                   error: *optional}
                  key_schema_id: {type: 'null'}
                  value_schema_id: {type: 'null'}
        default: *proxy_failure
  /topics/{topic}/partitions/{partition}:
    post:
      operationId: produceV2ToPartition
      tags: [records]
      summary: Write records to one partition, as with version 2 of the REST Proxy
      parameters:
        - *path_topic
        - {name: partition, in: path, required: true, schema: *integer, example: 0}
      requestBody: *records_v2
      responses: *offsets_v2
  /v3/clusters:
    get:
      operationId: listClusters
      tags: [records]
      summary: Get the cluster id, as with version 3 of the REST Proxy
      responses:
        '200':
          description: A list with one cluster.
          content:
            application/json:
              schema:
                type: object
                required: [data]
                properties:
                  kind: *string
                  data:
                    type: array
                    items: {type: object, properties: {kind: *string, cluster_id: *string}}
        default: *proxy_failure
  /v3/clusters/{cluster}/topics/{topic}/records:
    post:
      operationId: produceV3
      tags: [records]
      summary: Write records as with version 3 of the REST Proxy
      parameters:
        - {name: cluster, in: path, required: true, schema: *string, description: The cluster id.}
        - *path_topic
      requestBody:
        required: true
        description: One object, or several in a row.
        content:
          application/json:
            schema:
              type: object
              properties:
                key: &data
                  type: object
                  properties: {type: {enum: [JSON, STRING, BINARY]}, data: {}}
                value: *data
                headers:
                  type: array
                  items:
                    type: object
                    properties: {name: *string, value: {type: string, contentEncoding: base64}}
                partition_id: *integer
                timestamp: {type: string, format: date-time}
            example: {value: {type: JSON, data: {total: 8}}}
      responses:
        '200':
          description: An object for each record, which was written only if `error_code` is 200.
          content:
            application/json:
              schema:
                type: object
                required: [error_code]
                properties:
                  error_code: *integer
                  message: *string
                  cluster_id: *string
                  topic_name: *string
                  partition_id: *integer
                  offset: *integer
                  timestamp: *string
                  key: &size {type: object, properties: {type: *string, size: *integer}}
                  value: *size
        default: *proxy_failure
  /api/v1/events:
    get:
      operationId: followTopic
      tags: [records]
      summary: Follow a topic, stream or view with server-sent events
      parameters:
        - *topic
        - {name: from, in: query, schema: {enum: [start, end], default: end}, example: start}
        - {name: where, in: query, schema: *string, example: total > 20,
           description: An SQL condition.}
        - {name: after, in: query, schema: *string, description: The event id to continue after.}
        - {name: Last-Event-ID, in: header, schema: *string, description: It overrides `after`.}
      responses:
        '200':
          description: >-
            The schema describes the data of each event, which is a row of SUBSCRIBE. An id follows
            each group of rows, for an EventSource in an event of the type `progress`.
            A stream that fails ends with an event of the type `error`. With
            `Accept: text/event-stream`, a temporary failure at the start is also such an event.
          content:
            text/event-stream:
              schema:
                type: object
                required: [_partition, _offset]
                properties: {_partition: *integer, _offset: *integer}
                additionalProperties: true
        '410': &gone {description: The position is no longer in the topic., content: *error}
        default: *failure
  /api/v1/sql:
    post:
      operationId: sql
      tags: [sql]
      summary: Run a statement
      description: See docs/sql.md. Closing the connection cancels a query.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [sql]
              properties:
                sql: *string
                params: {type: object, description: 'A value for each parameter `:name`.'}
                time_zone: {type: string, default: UTC}
                dialect: {enum: [sqlite, postgres], description: The default is `sql_dialect`.}
                format: {enum: [json, csv], default: json}
                stats: {type: boolean, description: 'Adds the lines `@columns` and `@end`.'}
                typed_output:
                  type: boolean
                  description: Writes booleans as true and false, and `_timestamp` as ISO 8601.
                limits:
                  type: object
                  properties: {rows: &positive {type: integer, minimum: 1}, bytes: *positive}
            example:
              sql: SELECT _offset, total FROM orders WHERE total > :least
              params: {least: 10}
              stats: true
      responses:
        '200':
          description: >-
            The schema describes each line, which is a row or has one of the listed members. A query
            that fails after its first row ends with `@error`, or in CSV without its final chunk.
          content:
            application/x-ndjson:
              schema:
                type: object
                properties:
                  '@columns':
                    type: array
                    items: {type: object, properties: {name: *string, type: *optional}}
                  '@end':
                    type: object
                    properties: {rows: *integer, records: *integer, bytes: *integer,
                                 milliseconds: {type: number}, note: *string}
                  '@error': {type: object, properties: {message: *string, offset: *integer}}
                additionalProperties: true
            text/csv: {schema: *string}
        '408': {description: The query has timed out., content: *error}
        '410': *gone
        default: *failure
  /api/v1/groups/offsets:
    post:
      operationId: commitOffsets
      tags: [topics]
      summary: Set the committed offsets of a group
      description: Needs Read on the group and on the topic.
      parameters: [*group, *topic]
      requestBody:
        required: true
        description: Each line has a partition, a space and an offset.
        content: {text/plain: {schema: *string, example: "0 1\n"}}
      responses:
        '200': *empty
        '404': *no_topic
        '409': {description: The group has members., content: *error}
        default: *failure
  /api/v1/groups/why:
    get:
      operationId: explainGroup
      tags: [topics]
      summary: Explain why a group makes no progress
      description: Needs Describe on the group.
      parameters:
        - *group
        - {name: watch, in: query, schema: {type: integer, maximum: 60000, default: 3000},
           example: 0, description: How many milliseconds to wait for progress.}
        - {name: type, in: query, schema: *string,
           description: 'With `jetstream`, the group is STREAM/CONSUMER, and the response is that
             of CONSUMER.WHY. Any other value means a Kafka group.'}
      responses:
        '200':
          description: The diagnosis.
          content:
            application/json:
              schema:
                type: object
                properties: {reason: *string, stuck: *boolean, lag: *integer, what: *string,
                             fix: *optional, topic: *string, partition: *integer,
                             committed: *integer}
                additionalProperties: true
        default: *failure
  /api/v1/kafka/describe:
    post:
      operationId: kafkaDescribe
      tags: [topics]
      summary: Send a Kafka request that changes nothing
      description: >-
        Accepts DescribeConfigs for topics, DescribeGroups, ConsumerGroupDescribe,
        ShareGroupDescribe, StreamsGroupDescribe, DescribeCluster and ListPartitionReassignments.
      requestBody:
        required: true
        description: A request without its length. The example describes the group `billing`.
        content: {application/octet-stream: {example: "\0\x0f\0\0\0\0\0\x01\0\0\0\0\0\x01\0\abilling"}}
      responses: {'200': *kafka, default: *failure}
  /api/v1/kafka/alter:
    post:
      operationId: kafkaAlter
      tags: [topics]
      summary: Send a Kafka request that changes something
      description: >-
        Accepts CreateTopics, IncrementalAlterConfigs for topics, CreatePartitions, DeleteRecords,
        DeleteGroups, AlterPartitionReassignments, CreateAcls, DeleteAcls and
        AlterUserScramCredentials.
      requestBody:
        required: true
        description: A request without its length. The example deletes the group `billing`.
        content: {application/octet-stream: {example: "\0*\0\0\0\0\0\x01\0\0\0\0\0\x01\0\abilling"}}
      responses: {'200': *kafka, default: *failure}

  /api/v1/users/password:
    post:
      operationId: setPassword
      tags: [users]
      summary: Create a stored user, or set its password
      description: Sets both SCRAM mechanisms. An unchanged password ends no connection.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [name, password],
                     properties: {name: *string, password: *string}}
            example: {name: carol, password: a long password}
      responses:
        '200': &user_change
          description: The change is stored. `summary` says what became of a deleted user's rights.
          content:
            application/json:
              schema: {type: object, required: [name], properties: {name: *string, summary: *string}}
        default: *failure
  /api/v1/users/delete:
    post:
      operationId: deleteUser
      tags: [users]
      summary: Delete a stored user with its ACLs and its entries in masks
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [name], properties: {name: *string}}
            example: {name: carol}
      responses:
        '200': *user_change
        '404': {description: The user does not exist., content: *error}
        default: *failure

  /api/v1/jetstream/alter:
    post:
      operationId: jetstreamAlter
      tags: [jetstream]
      summary: Send a JetStream request that changes something
      parameters:
        - name: api
          in: query
          required: true
          description: >-
            The subject after `$JS.API.`: STREAM.CREATE, STREAM.UPDATE, STREAM.PURGE, STREAM.DELETE,
            STREAM.MSG.DELETE, CONSUMER.CREATE or CONSUMER.DELETE, and the names.
          schema: *string
          example: STREAM.CREATE.ALERTS
      requestBody:
        content:
          application/json: {schema: {type: object}, example: {name: ALERTS, subjects: [alerts.>]}}
      responses: {'200': *jetstream, '400': *refusal, '403': *refusal, default: *failure}
  /api/v1/jetstream/describe:
    post:
      operationId: jetstreamDescribe
      tags: [jetstream]
      summary: Send a JetStream request that changes nothing
      parameters:
        - name: api
          in: query
          required: true
          description: >-
            The subject after `$JS.API.`: STREAM.LIST, or STREAM.INFO, STREAM.WHY, STREAM.MSG.GET,
            CONSUMER.LIST or CONSUMER.INFO, and the names.
          schema: *string
          example: STREAM.INFO.ALERTS
      requestBody: {content: {application/json: {schema: {type: object}, example: {}}}}
      responses: {'200': *jetstream, '400': *refusal, '403': *refusal, default: *failure}
  /api/v1/dashboards:
    put:
      operationId: storeDashboard
      tags: [dashboards]
      summary: Create or replace a dashboard
      description: Without `version`, it must not exist. `updated` is in milliseconds since 1970.
      parameters:
        - &dashboard_name {name: name, in: query, required: true, schema: *string, example: shops}
        - {name: version, in: query, schema: *string, description: The version that is replaced.}
      requestBody:
        required: true
        content:
          application/json:
            schema: &dashboard {type: object, required: [title, panels]}
            example: {title: Shops, panels: [{sql: SELECT 1}]}
      responses:
        '200':
          description: The dashboard is stored.
          content:
            application/json:
              schema: &stored_dashboard
                type: object
                required: [name, title, version, updated, by]
                properties: {name: *string, title: *string, version: *string, updated: *integer,
                             by: *string, dashboard: *dashboard}
        '409': &dashboard_changed {description: It has another version., content: *error}
        default: *failure
    get:
      operationId: listDashboards
      tags: [dashboards]
      summary: List the dashboards of the account, or return one
      parameters: [{name: name, in: query, schema: *string}]
      responses:
        '200':
          description: With `name`, that dashboard. Otherwise all, without their documents.
          content:
            application/json:
              schema:
                oneOf:
                  - *stored_dashboard
                  - type: object
                    required: [may_change, dashboards]
                    properties:
                      may_change: *boolean
                      dashboards: {type: array, items: *stored_dashboard}
        default: *failure
    delete:
      operationId: deleteDashboard
      tags: [dashboards]
      summary: Delete a dashboard
      parameters:
        - *dashboard_name
        - {name: version, in: query, schema: *string, description: The current version.}
      responses: {'200': *empty, '409': *dashboard_changed, default: *failure}
  /api/v1/panels:
    post:
      operationId: runPanels
      tags: [dashboards]
      summary: Run up to 100 queries that only read, in one response
      description: >-
        A browser opens only six connections to a server, so the panels share one. A query with
        `rows` fails after that many. The response counts as one HTTP request towards the limits
        of SQL, and each of its queries as a query or a subscription.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [queries]
              properties:
                queries:
                  type: array
                  items:
                    type: object
                    required: [sql]
                    properties: {sql: *string, params: {type: object}, rows: *integer}
            example: {queries: [{sql: SELECT 1 AS one}]}
      responses:
        '200':
          description: >-
            The objects are the lines of `/api/v1/sql` with `stats`. `[1]` means that the following
            lines belong to the query with this index, `[1,{"status":200}]` that it is complete, and
            `[1,{"status":403,"message":"..."}]` that it has failed. The others continue then, and
            after status 503 it can be sent again. `[]` is a heartbeat, every five seconds.
          content: {application/x-ndjson: {schema: {type: [object, array]}}}
        default: *failure
  /api/v1/publish/nats:
    post:
      operationId: publish
      tags: [records]
      summary: Publish a NATS message
      parameters:
        - {name: subject, in: query, required: true, schema: *string, example: alerts.disk,
           description: 'It must not begin with $, or belong to a topic that is not a stream.'}
        - *headers
        - {name: wait, in: query, schema: *switch, example: 1,
           description: 'Waits for the first reply, such as the acknowledgement of a stream.'}
      requestBody:
        description: The payload, of any media type.
        content: {'*/*': {example: full}}
      responses:
        '200':
          description: With `wait`, the reply. Otherwise, whether the subject has a subscriber.
          content:
            application/json:
              schema:
                oneOf:
                  - {type: object, required: [taken], properties: {taken: *boolean}}
                  - {type: object, required: [reply, milliseconds],
                     properties: {reply: *string, milliseconds: *integer}}
        '404': {description: 'With `wait`, the subject has no subscriber.', content: *error}
        '504': {description: No reply has arrived within 5 seconds., content: *error}
        default: *failure
  /api/v1/events/nats:
    get:
      operationId: followSubject
      tags: [records]
      summary: Follow a subject with server-sent events
      parameters: [*filter]
      responses:
        '200':
          description: >-
            The schema describes the data of each event. The stream ends with an event of the type
            `error` if the client is too far behind. With `Accept: text/event-stream`, a temporary
            failure at the start is also such an event.
          content:
            text/event-stream:
              schema:
                type: object
                required: [subject, data]
                properties:
                  subject: &bytes
                    oneOf: [*string, {type: object, properties: {base64: *string}}]
                  reply: *bytes
                  headers:
                    type: array
                    description: Pairs of a name and a value.
                    items: {type: array, items: *bytes}
                  data: *bytes
        default: *failure
  /api/v1/subscribe:
    post:
      operationId: sampleSubject
      tags: [records]
      summary: Sample a subject
      description: Sends at most 1,000 messages per second, and the first 64 KiB of each.
      parameters: [*filter]
      responses:
        '200':
          description: Each line is a message, a count of dropped messages, or a final error.
          content:
            application/x-ndjson:
              schema:
                oneOf:
                  - type: object
                    required: [subject, size, header, data]
                    properties: {subject: *string, reply: *string, size: *integer,
                                 header: &base64 {type: string, contentEncoding: base64},
                                 data: *base64}
                  - {type: object, required: [skipped], properties: {skipped: *integer}}
                  - {type: object, required: [error], properties: {error: {}}}
        default: *failure
  /api/v1/buckets/create:
    post:
      operationId: createBucket
      tags: [jetstream]
      summary: Create a key-value bucket or an object store
      parameters:
        - *bucket
        - {name: holds, in: query, required: true, schema: {enum: [keys, objects]}, example: objects}
        - {name: history, in: query, schema: {type: integer, minimum: 1, maximum: 64, default: 1}}
        - {name: replicas, in: query, schema: &replicas {type: integer, minimum: 1, default: 1}}
      responses: {'200': *pieces, default: *failure}
  /api/v1/objects:
    post:
      operationId: writeObject
      tags: [jetstream]
      summary: Write the data or the metadata of an object, or remove its data
      description: Give one of `part`, `about` and `purge`.
      parameters:
        - *bucket
        - {name: part, in: query, schema: *string, example: N1,
           description: The id (nuid) of the object to whose data the body is appended.}
        - {name: about, in: query, schema: *string,
           description: 'The name, in base64url, of the object whose metadata is the body.'}
        - {name: purge, in: query, schema: *string, description: The id of the data to remove.}
      requestBody: {content: {'*/*': {example: some bytes}}}
      responses:
        '200': *pieces
        '404': {description: The bucket does not exist., content: *error}
        default: *failure

  /api/v1/masks/create:
    post:
      operationId: createMask
      tags: [masks]
      summary: Create or replace a mask
      description: Every change of a mask needs the authorizer, and Alter on the cluster.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name, definition]
              properties:
                name: *string
                definition: *mask
                replace: *boolean
                records: {type: integer, minimum: 1, default: 1000,
                          description: Each rule must match within this many records of a partition.}
                unchecked: {type: boolean, description: Accepts rules that match no record.}
            example: {name: support, definition: {topic: orders, rules: ['card=last:4']}}
      responses:
        '200': *mask_change
        '409': {description: 'The mask exists, or has users and other topics.', content: *error}
        default: *failure
  /api/v1/masks/test:
    post:
      operationId: testMask
      tags: [masks]
      summary: Count how often each rule matches the latest records
      description: Needs Alter on the cluster and Read on the topic.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              properties: {name: *string, records: *positive,
                           topic: {type: string, description: Required for a mask with a prefix.}}
            example: {name: support}
      responses:
        '200':
          description: The counts.
          content:
            application/json:
              schema:
                type: object
                required: [topic, records, omitted, rules]
                properties:
                  topic: *string
                  records: *integer
                  omitted: *integer
                  rules:
                    type: array
                    items: {type: object, properties: {rule: *string, matched: *integer}}
        '404': &no_mask {description: 'The mask, topic or user does not exist.', content: *error}
        default: *failure
  /api/v1/masks/allow:
    post:
      operationId: allowMask
      tags: [masks]
      summary: Let a user read through a mask
      requestBody: &mask_user
        required: true
        content:
          application/json:
            schema: {type: object, required: [name, user], properties: {name: *string, user: *string}}
            example: {name: support, user: ana}
      responses:
        '200': *mask_change
        '404': *no_mask
        '409': {description: The mask would not apply to the user., content: *error}
        default: *failure
  /api/v1/masks:
    get:
      operationId: listMasks
      tags: [masks]
      summary: List the masks
      description: Needs Describe on the cluster.
      responses: &masks
        '200':
          description: The masks of the user's account.
          content:
            application/json:
              schema:
                type: object
                required: [masks, has_hash_key]
                properties:
                  masks:
                    type: array
                    items:
                      type: object
                      properties: {name: *string, definition: *mask, problem: *optional,
                                   omitted: *integer}
                  has_hash_key: *boolean
        default: *failure
    post: {operationId: listMasksByPost, tags: [masks], summary: List the masks, responses: *masks}
  /api/v1/masks/why:
    post:
      operationId: explainMask
      tags: [masks]
      summary: Explain how a user reads a topic
      description: A question about another user needs Describe on the cluster.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [user, topic]
              properties: {user: *string, topic: *string, host: *string}
            example: {user: ana, topic: orders}
      responses:
        '200':
          description: The decision.
          content:
            application/json:
              schema:
                type: object
                required: [access, mask, reason]
                properties: {access: {enum: [clear, masked, refused]}, mask: *optional,
                             reason: *string}
        default: *failure
  /api/v1/masks/release:
    post:
      operationId: releaseCopy
      tags: [masks]
      summary: Free a copy of masked data from the masks of its former sources
      description: Needs Alter on the cluster. The name is that of a topic or an Iceberg table.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [name], properties: {name: *string}}
            example: {name: orders}
      responses:
        '200': *mask_change
        '404': {description: The topic has no former source., content: *error}
        default: *failure
  /api/v1/masks/revoke:
    post:
      operationId: revokeMask
      tags: [masks]
      summary: Remove a user from a mask
      requestBody: *mask_user
      responses: {'200': *mask_change, '404': *no_mask, default: *failure}
  /api/v1/masks/delete:
    post:
      operationId: deleteMask
      tags: [masks]
      summary: Delete a mask
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [name], properties: {name: *string}}
            example: {name: support}
      responses: {'200': *mask_change, '404': *no_mask, default: *failure}

  /api/v1/mqtt/sessions:
    get:
      operationId: listMqttSessions
      tags: [mqtt]
      summary: List the sessions and shared subscriptions of an account
      description: Needs Describe on the cluster.
      parameters:
        - *account
        - {name: after, in: query, schema: *string, description: The last client id of a page.}
      responses:
        '200':
          description: One page, in the order of the client ids. Only the first has `groups`.
          content:
            application/json:
              schema:
                type: object
                properties:
                  total: *integer
                  retained: *integer
                  message_bytes: *integer
                  sessions:
                    type: array
                    items:
                      type: object
                      required: [client_id, connected]
                      properties: {client_id: *string, user: *string, connected: *boolean,
                                   version: {enum: [3.1.1, '5']}, disconnected_ms: *integer,
                                   expiry_s: *integer, subscriptions: *integer, queued: *integer,
                                   in_flight: *integer, dropping: *boolean, will: *boolean}
                  more: *boolean
                  groups:
                    type: array
                    items:
                      type: object
                      properties: {filter: *string, members: *integer, queued: *integer}
        '404': {description: MQTT is not configured., content: *error}
        default: *failure
  /api/v1/mqtt/sessions/delete:
    post:
      operationId: deleteMqttSession
      tags: [mqtt]
      summary: Delete a session
      description: Needs Alter on the cluster.
      parameters:
        - {name: client, in: query, required: true, schema: *string, example: sensor-1}
        - *account
      responses:
        '200': *empty
        '404': {description: The session does not exist., content: *error}
        default: *failure

  /healthz:
    get:
      operationId: health
      tags: [monitoring]
      summary: Check the health of the node
      security: []
      parameters:
        - {name: js-server-only, in: query, schema: *boolean,
           description: Omits the checks of the meta leader and the streams.}
        - {name: js-enabled-only, in: query, schema: *boolean, description: Like js-server-only.}
        - {name: caught-up, in: query, schema: *boolean,
           description: Also requires that a node of a cluster has caught up after a restart.}
        - {name: allow-full-disk, in: query, schema: *boolean,
           description: 'Reports a full disk as a warning, because the node still serves readers.'}
        - {name: leaf-remotes-connected, in: query, schema: *boolean,
           description: Also requires a link to every leaf remote.}
        - {name: operators-valid, in: query, schema: *boolean,
           description: Also requires that the JWT of a trusted operator is valid now.}
        - {name: details, in: query, schema: *boolean, description: Reports `errors` as a list.}
        - {name: account, in: query, schema: *string, example: $G}
        - {name: stream, in: query, schema: *string, example: ALERTS}
        - {name: consumer, in: query, schema: *string}
      responses:
        '200': {description: The node is healthy., content: {application/json: {schema: *health}}}
        default:
          description: >-
            The node is not healthy (503), what was named does not exist (404), or the query is
            invalid (400). As in nats-server, the JSON of the last two is declared as plain text.
          content: {application/json: {schema: *health}, text/plain: {schema: *string}}
  /metrics:
    get:
      operationId: metrics
      tags: [monitoring]
      summary: Get the node's metrics
      responses: {'200': *metrics, default: *failure}
  /metrics/kafka:
    get:
      operationId: kafkaMetrics
      tags: [monitoring]
      summary: Get metrics under the names of Kafka's exporters
      responses: {'200': *metrics, default: *failure}
  /public_metrics:
    get:
      operationId: redpandaMetrics
      tags: [monitoring]
      summary: Get metrics under Redpanda's names
      responses: {'200': *metrics, default: *failure}
  /clusterz:
    get:
      operationId: clusterState
      tags: [monitoring]
      summary: Get the state of the node in its cluster
      parameters:
        - {name: topics, in: query, schema: *boolean,
           description: 'Adds topics, partitions, settings and replicas.'}
        - {name: sync, in: query, schema: *boolean,
           description: First waits until the node has read the latest shared definitions.}
      responses:
        '200':
          description: A standalone server has only the state `none`. See docs/cluster.md.
          content:
            application/json:
              schema:
                type: object
                required: [state]
                properties:
                  state: *string
                  why: *string
                  node_id: *integer
                  replicas_here: *integer
                  voters: {type: array}
                  leaving_nodes: {type: array, items: *integer}
                  brokers:
                    type: array
                    items:
                      type: object
                      properties: {id: *integer, epoch: *integer, fenced: *boolean, rack: *optional,
                                   listeners: {type: object}}
                      additionalProperties: true
                  stop:
                    type: object
                    description: Whether the node can be stopped without an outage.
                    properties: {safe: *boolean, why: *string, without_leader: *integer,
                                 without_replicas: *integer}
                additionalProperties: true
        default: *failure

  /api/v1/cluster/leaves:
    get:
      operationId: listLeaves
      tags: [cluster]
      summary: Ask another node for its leaf nodes
      description: Needs Describe on the cluster, and a server with a system account.
      parameters:
        - {name: node, in: query, required: true, schema: *integer, description: The node's id.}
      responses:
        '200':
          description: The reply to `$SYS.REQ.SERVER.ID.LEAFZ`.
          content:
            application/json:
              schema:
                type: object
                required: [server, data]
                properties: {server: {type: object}, data: {type: object}}
        '404': {description: There is no route to the node., content: *error}
        default: *failure
  /api/v1/cluster/repair:
    get:
      operationId: repairStatus
      tags: [cluster]
      x-cluster: true
      summary: Get the state of repair and balancing
      description: Needs Describe on the cluster. A list of partitions has at most 100 entries.
      responses:
        '200': &plan_response {description: The plan., content: {application/json: {schema: *plan}}}
        default: *failure
  /api/v1/cluster/balance:
    get:
      operationId: planBalancing
      tags: [cluster]
      x-cluster: true
      summary: Show what a balancing would move
      description: Needs Describe on the cluster.
      responses: {'200': *plan_response, default: *failure}
    post:
      operationId: startBalancing
      tags: [cluster]
      x-cluster: true
      summary: Start a balancing
      description: Needs Alter on the cluster.
      responses:
        '200': *plan_response
        '409': {description: The cluster cannot be balanced now., content: *error}
        default: *failure
    delete:
      operationId: cancelBalancing
      tags: [cluster]
      x-cluster: true
      summary: Withdraw the request for a balancing
      description: Needs Alter on the cluster.
      responses: {'200': *empty, default: *failure}
  /api/v1/cluster/join:
    get:
      operationId: listLocalTopics
      tags: [cluster]
      x-cluster: true
      summary: List the node's local topics and the offsets of its groups
      description: >-
        This route and those below it are the steps of `leat cluster join`, which also creates the
        cluster topics. They need Alter on the cluster.
      responses: &local_topics
        '200':
          description: What can be moved.
          content:
            application/json:
              schema:
                type: object
                required: [node, free_bytes, topics, offsets]
                properties:
                  node: *integer
                  free_bytes: *integer
                  mqtt_retained: *integer
                  mqtt_queued: *integer
                  mqtt_subscriptions: *integer
                  mqtt_error:
                    type: string
                    description: Why the MQTT state that cannot be moved was not counted.
                  has_queries: *boolean
                  share_groups:
                    type: array
                    description: Their positions cannot be moved.
                    items: {type: object, properties: {name: *string}}
                  topics:
                    type: array
                    items:
                      type: object
                      properties: {topic: *string, partitions: *integer, records: *integer,
                                   bytes: *integer, is_there: *boolean, is_taken: *boolean,
                                   is_stream: *boolean, stays: *optional}
                      additionalProperties: true
                  offsets:
                    type: array
                    description: Those in streams are omitted, because the node moves them itself.
                    items:
                      type: object
                      properties: {group: *string, topic: *string, partition: *integer,
                                   offset: *integer, metadata: *string}
        default: *failure
    post:
      operationId: listLocalTopicsByPost
      tags: [cluster]
      x-cluster: true
      summary: List the node's local topics and the offsets of its groups
      responses: *local_topics
  /api/v1/cluster/join/announce:
    post:
      operationId: announceJoin
      tags: [cluster]
      x-cluster: true
      summary: Stop serving the cluster topic of a name until the local topic has moved
      parameters: [*topic]
      responses:
        '200': *empty
        '404': &not_local {description: The node has no local topic of this name., content: *error}
        '409': &obstacle {description: The topic cannot be moved., content: *error}
        default: *failure
  /api/v1/cluster/join/move:
    post:
      operationId: moveTopic
      tags: [cluster]
      x-cluster: true
      summary: Move the records of a local topic to the cluster topic of its name
      parameters: [*topic]
      responses: {'200': *progress, '404': *not_local, '409': *obstacle, default: *failure}
  /api/v1/cluster/join/stream:
    post:
      operationId: moveStream
      tags: [cluster]
      x-cluster: true
      summary: Move a local stream into the cluster
      parameters:
        - {name: topic, in: query, required: true, schema: *string, example: ALERTS}
        - {name: replicas, in: query, schema: *replicas, description: At most 5.}
      responses: {'200': *progress, '404': *not_local, '409': *obstacle, default: *failure}

  /api/v1/topics/delete:
    post:
      operationId: deleteTopic
      tags: [topics]
      summary: Delete a topic with its records
      description: Needs Delete on the topic or the cluster.
      parameters: [*topic]
      responses: {'200': *empty, '404': *no_topic, default: *failure}
