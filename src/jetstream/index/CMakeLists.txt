leat_room(jetstream LIBS leat_lib_os)
