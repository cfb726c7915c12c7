# Moves the start of partitions forward.

api DeleteRecords key=21 versions=0-2 flexible=2

request
  topics               []topic
    name               string  is=topic
    partitions         []partition
      partition_index  int32
      offset           int64
      # Leat's own: instead of a deletion, the loss of the damaged records in this range is accepted.
      # The offset is then -2, which other servers refuse.
      loss_first       int64  2+  tag=10000
      loss_next        int64  2+  tag=10001
  timeout_ms           int32

response
  throttle_time_ms     int32
  topics               []topic  echo
    name               string  echo  is=topic
    partitions         []partition  echo
      partition_index  int32  echo
      low_watermark    int64
      error_code       int16
      # Leat's own: the range that was accepted.
      loss_first       int64  2+  tag=10000
      loss_next        int64  2+  tag=10001
