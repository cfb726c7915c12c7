leat_room(nats)
