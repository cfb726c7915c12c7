leat_room(security LIBS crypt ssl crypto sodium)
