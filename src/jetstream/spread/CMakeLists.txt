leat_room(jetstream)
