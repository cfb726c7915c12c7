leat_room(jetstream LIBS crypto)
