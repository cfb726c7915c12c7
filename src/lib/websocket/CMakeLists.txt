leat_room(websocket LIBS z ssl crypto)
