# The state of transactions.

api DescribeTransactions key=65 versions=0 flexible=0

request
  transactional_ids  []string
  # Leat's own: asks for ended_epoch.
  wants_ended_epoch  bool  tag=10000

response
  throttle_time_ms             int32
  transaction_states           []state  echo=transactional_ids
    error_code                 int16
    transactional_id           string  echo
    transaction_state          string
    transaction_timeout_ms     int32
    transaction_start_time_ms  int64
    producer_id                int64
    producer_epoch             int16
    topics                     []topic
      topic                    string
      partitions               []int32
    # Leat's own: the producer epoch whose only transaction has this state as its outcome.
    ended_epoch                int16  tag=10000 default=-1
