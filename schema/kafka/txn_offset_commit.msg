# Commits consumer offsets inside a transaction; topics go by id from version 6 on.

api TxnOffsetCommit key=28 versions=0-6 flexible=3

request
  transactional_id            string
  group_id                    string
  producer_id                 int64
  producer_epoch              int16
  generation_id               int32  3+  default=-1
  member_id                   string  3+
  group_instance_id           string  3+  null
  topics                      []topic
    name                      string  0-5  is=topic
    topic_id                  uuid  6+
    partitions                []partition
      partition_index         int32
      committed_offset        int64
      committed_leader_epoch  int32  2+  default=-1
      committed_metadata      string  null

response
  throttle_time_ms     int32
  topics               []topic  echo
    name               string  0-5  echo  is=topic
    topic_id           uuid  6+  echo
    partitions         []partition  echo
      partition_index  int32  echo
      error_code       int16
