leat_room(websocket LIBS z crypto)
