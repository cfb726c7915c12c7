leat_room(reactor LIBS ssl crypto)
