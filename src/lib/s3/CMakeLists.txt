leat_room(s3 LIBS crypto)
