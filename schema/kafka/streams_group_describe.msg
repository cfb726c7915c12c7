# The state, topology and members of groups of Kafka Streams.

api StreamsGroupDescribe key=89 versions=0-1 flexible=0

request
  group_ids                      []string
  include_authorized_operations  bool
  include_topology_description   bool  1+

response
  struct task_ids
    subtopology_id  string
    partitions      []int32
  struct assignment
    active_tasks   []task_ids
    standby_tasks  []task_ids
    warmup_tasks   []task_ids
  struct key_value
    key    string  is=none
    value  string
  struct topic_info
    name                string  is=topic
    partitions          int32
    replication_factor  int16
    topic_configs       []key_value
  struct node
    name           string  is=none
    node_type      int8
    source_topics  []string
    sink_topic     string  null  is=topic
    stores         []string  is=none
    successors     []string  is=none
  struct task_offset
    subtopology_id                 string
    partition                      int32
    offset                         int64
  throttle_time_ms                 int32
  groups                           []group  echo=group_ids
    error_code                     int16
    error_message                  string  null
    group_id                       string  echo
    group_state                    string
    group_epoch                    int32
    assignment_epoch               int32
    topology                       topology  null
      epoch                        int32
      subtopologies                []subtopology  null
        subtopology_id             string
        source_topics              []string
        repartition_sink_topics    []string
        state_changelog_topics     []topic_info
        repartition_source_topics  []topic_info
    members                        []member
      member_id                    string
      member_epoch                 int32
      instance_id                  string  null
      rack_id                      string  null
      client_id                    string
      client_host                  string
      topology_epoch               int32
      process_id                   string
      user_endpoint                endpoint  null
        host                       string
        port                       uint16
      client_tags                  []key_value
      task_offsets                 []task_offset
      task_end_offsets             []task_offset
      assignment                   assignment
      target_assignment            assignment
      is_classic                   bool
    authorized_operations          int32  default=-2147483648
    topology_description           description  1+  null
      subtopologies                []described_subtopology
        subtopology_id             string
        nodes                      []node
      global_stores                []global_store
        source                     node
        processor                  node
    topology_description_status    int8  1+
    assignor_name                  string  1+  null
