# A member of a streams group sends the graph of its processors, if the broker asks (KIP-1331).

api StreamsGroupTopologyDescriptionUpdate key=93 versions=0 flexible=0

request
  struct node
    name           string  is=none
    node_type      int8
    source_topics  []string
    sink_topic     string  null  is=topic
    stores         []string  is=none
    successors     []string  is=none
  group_id              string
  member_id             string
  topology_epoch        int32
  topology_description  description
    subtopologies       []subtopology
      subtopology_id    string
      nodes             []node
    global_stores       []global_store
      source            node
      processor         node

response
  throttle_time_ms  int32
  error_code        int16
  error_message     string  null
