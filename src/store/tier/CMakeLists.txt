leat_room(store LIBS crypto)
