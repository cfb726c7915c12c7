# What Kafka's controllers write to the metadata log, in the order of the records' types.

# type 0
message RegisterBrokerRecord versions=0-4 flexible=0
  broker_id                int32
  is_migrating_zk_broker   bool  2+
  incarnation_id           uuid
  broker_epoch             int64
  end_points               []broker_endpoint
    name                   string
    host                   string
    port                   uint16
    security_protocol      int16
  features                 []broker_feature
    name                   string
    min_supported_version  int16
    max_supported_version  int16
  rack                     string  null
  fenced                   bool  default=true
  in_controlled_shutdown   bool  1+
  log_dirs                 []uuid  3+  tag=0
  cordoned_log_dirs        []uuid  4+  null tag=1

# type 1
message UnregisterBrokerRecord versions=0 flexible=0
  broker_id     int32
  broker_epoch  int64

# type 2
message TopicRecord versions=0 flexible=0
  name      string
  topic_id  uuid

# type 3
message PartitionRecord versions=0-2 flexible=0
  partition_id              int32  default=-1
  topic_id                  uuid
  replicas                  []int32
  isr                       []int32
  removing_replicas         []int32
  adding_replicas           []int32
  leader                    int32  default=-1
  leader_recovery_state     int8  tag=0
  leader_epoch              int32  default=-1
  partition_epoch           int32  default=-1
  directories               []uuid  1+
  eligible_leader_replicas  []int32  2+  null tag=1
  last_known_elr            []int32  2+  null tag=2

# type 4
message ConfigRecord versions=0 flexible=0
  resource_type  int8
  resource_name  string
  name           string
  value          string  null

# type 5
message PartitionChangeRecord versions=0-2 flexible=0
  partition_id              int32  default=-1
  topic_id                  uuid
  isr                       []int32  null tag=0
  leader                    int32  tag=1 default=-2
  replicas                  []int32  null tag=2
  removing_replicas         []int32  null tag=3
  adding_replicas           []int32  null tag=4
  leader_recovery_state     int8  tag=5 default=-1
  directories               []uuid  1+  null tag=8
  eligible_leader_replicas  []int32  2+  null tag=6
  last_known_elr            []int32  2+  null tag=7

# type 7
message FenceBrokerRecord versions=0 flexible=0
  id     int32
  epoch  int64

# type 8
message UnfenceBrokerRecord versions=0 flexible=0
  id     int32
  epoch  int64

# type 9
message RemoveTopicRecord versions=0 flexible=0
  topic_id  uuid

# type 10
message DelegationTokenRecord versions=0 flexible=0
  owner                 string
  requester             string
  renewers              []string
  issue_timestamp       int64
  max_timestamp         int64
  expiration_timestamp  int64
  token_id              string

# type 11
message UserScramCredentialRecord versions=0 flexible=0
  name        string
  mechanism   int8
  salt        bytes
  stored_key  bytes
  server_key  bytes
  iterations  int32

# type 12
message FeatureLevelRecord versions=0 flexible=0
  name           string
  feature_level  int16

# type 14
message ClientQuotaRecord versions=0 flexible=0
  entity         []entity_data
    entity_type  string
    entity_name  string  null
  key            string
  value          float64
  remove         bool

# type 15
message ProducerIdsRecord versions=0 flexible=0
  broker_id         int32
  broker_epoch      int64  default=-1
  next_producer_id  int64

# type 17
message BrokerRegistrationChangeRecord versions=0-3 flexible=0
  broker_id               int32
  broker_epoch            int64
  fenced                  int8  tag=0
  in_controlled_shutdown  int8  1+  tag=1
  log_dirs                []uuid  2+  tag=2
  cordoned_log_dirs       []uuid  3+  null tag=3

# type 18
message AccessControlEntryRecord versions=0 flexible=0
  id               uuid
  resource_type    int8
  resource_name    string
  pattern_type     int8
  principal        string
  host             string
  operation        int8
  permission_type  int8

# type 19
message RemoveAccessControlEntryRecord versions=0 flexible=0
  id  uuid

# type 20
message NoOpRecord versions=0 flexible=0

# type 21
message ZkMigrationStateRecord versions=0 flexible=0
  zk_migration_state  int8

# type 22
message RemoveUserScramCredentialRecord versions=0 flexible=0
  name       string
  mechanism  int8

# type 23
message BeginTransactionRecord versions=0 flexible=0
  name  string  null tag=0

# type 24
message EndTransactionRecord versions=0 flexible=0

# type 25
message AbortTransactionRecord versions=0 flexible=0
  reason  string  null tag=0

# type 26
message RemoveDelegationTokenRecord versions=0 flexible=0
  token_id  string

# type 27
message RegisterControllerRecord versions=0 flexible=0
  controller_id            int32
  incarnation_id           uuid
  zk_migration_ready       bool
  end_points               []controller_endpoint
    name                   string
    host                   string
    port                   uint16
    security_protocol      int16
  features                 []controller_feature
    name                   string
    min_supported_version  int16
    max_supported_version  int16

# type 28
message ClearElrRecord versions=0 flexible=0
  topic_name  string

# type 29
message UnregisterControllerRecord versions=0 flexible=0
  controller_id  int32
