# Where partitions lie on disk and how big they are.

api DescribeLogDirs key=35 versions=1-5 flexible=2

request
  topics        []topic  null
    topic       string
    partitions  []int32
  # Leat's own: the response is to have `logs`.
  wants_logs    bool  2+  tag=10000
  # Likewise: the response is to have `node_names`.
  wants_names   bool  2+  tag=10001

response
  throttle_time_ms       int32
  error_code             int16  3+
  results                []result
    error_code           int16
    log_dir              string
    topics               []topic
      name               string  is=topic
      partitions         []partition
        partition_index  int32
        partition_size   int64
        offset_lag       int64
        is_future_key    bool
        # Leat's own, which other clients skip: between these offsets records are damaged.
        damage_first     int64  2+  tag=10000
        damage_next      int64  2+  tag=10001
        # Likewise: how long ago the replica had all that its leader has.
        behind_ms        int64  2+  tag=10002 default=-1
        # Likewise: the error with which the leader refuses to send records to the replica.
        fetch_error      int16  2+  tag=10003
        # Likewise: bytes written per second, averaged over about a minute.
        write_rate       int64  2+  tag=10004
        # Likewise: the partition's log, and then the side log of a stream.
        logs             []log  2+  tag=10020
          high_watermark  int64
          # From the last epoch back to that of the last committed record.
          epochs         []epoch_end
            epoch        int32
            end_offset   int64
    total_bytes          int64  4+  default=-1
    usable_bytes         int64  4+  default=-1
    is_cordoned          bool  5+
    # Leat's own: the forecast of the time until the disk is full.
    full_in_ms           int64  2+  tag=10000 default=-1
    # Likewise: the size of former replicas, which are deleted when the disk needs the space.
    stray_bytes          int64  2+  tag=10001
    # Likewise: the node has replicas of topics that Metadata omits for the client's account.
    has_hidden           bool   2+  tag=10002
    # Likewise: whether the node can be stopped (cluster/verdict.h), if all topics were requested.
    stop_verdict         int8   2+  tag=10003
    # Likewise: the voters that Leat runs, and how many of them the node knows to be current.
    voter_count          int16  2+  tag=10004 default=-1
    current_voter_count  int16  2+  tag=10005
    # Likewise: the registered nodes that are being emptied, whether they are live or not.
    leaving_nodes        []int32  2+  tag=10006
    # Likewise: the server names of the registered nodes, whether they are live or not.
    node_names           []node_name  2+  tag=10007
      node_id            int32
      name               string  is=none
    # Likewise: the node that runs the active controller; -1 if there is none, and -2 if Leat does
    # not run the controllers.
    controller_node      int32  2+  tag=10008 default=-2
    # Likewise: for how long a write has been waiting for a disk that does not respond.
    stalled_s            int32  2+  tag=10009
