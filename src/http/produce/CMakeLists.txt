# The tests are named after Confluent's REST Proxy.
leat_room(rest)
