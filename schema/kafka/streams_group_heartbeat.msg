# Joins, keeps alive and leaves a group of Kafka Streams whose tasks the broker assigns (KIP-1071).

api StreamsGroupHeartbeat key=88 versions=0-1 flexible=0

request
  struct task_ids
    subtopology_id  string
    partitions      []int32
  struct key_value
    key    string  is=none
    value  string
  struct topic_info
    name                string  is=topic
    partitions          int32
    replication_factor  int16
    topic_configs       []key_value
  struct task_offset
    subtopology_id                 string
    partition                      int32
    offset                         int64
  group_id                         string
  member_id                        string
  member_epoch                     int32
  endpoint_information_epoch       int32
  instance_id                      string  null
  rack_id                          string  null
  rebalance_timeout_ms             int32  default=-1
  topology                         topology  null
    epoch                          int32
    subtopologies                  []subtopology
      subtopology_id               string
      source_topics                []string
      source_topic_regex           []string
      state_changelog_topics       []topic_info
      repartition_sink_topics      []string
      repartition_source_topics    []topic_info
      copartition_groups           []copartition_group
        source_topics              []int16
        source_topic_regex         []int16
        repartition_source_topics  []int16
  active_tasks                     []task_ids  null
  standby_tasks                    []task_ids  null
  warmup_tasks                     []task_ids  null
  process_id                       string  null
  user_endpoint                    endpoint  null
    host                           string
    port                           uint16
  client_tags                      []key_value  null
  task_offsets                     []task_offset  null
  task_end_offsets                 []task_offset  null
  shutdown_application             bool

response
  struct task_ids
    subtopology_id  string
    partitions      []int32
  struct topic
    topic                      string
    partitions                 []int32
  throttle_time_ms             int32
  error_code                   int16
  error_message                string  null
  member_id                    string
  member_epoch                 int32
  heartbeat_interval_ms        int32
  legacy_recovery_lag          int32  0
  task_offset_interval_ms      int32
  acceptable_recovery_lag      int64  1+  default=-1
  status                       []status  null
    status_code                int8
    status_detail              string
  active_tasks                 []task_ids  null
  standby_tasks                []task_ids  null
  warmup_tasks                 []task_ids  null
  topology_description_required  bool  1+
  endpoint_information_epoch   int32
  partitions_by_user_endpoint  []endpoint_partitions  null
    user_endpoint              endpoint
      host                     string
      port                     uint16
    active_partitions          []topic
    standby_partitions         []topic
