leat_room(mask LIBS crypto)
