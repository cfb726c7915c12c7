leat_room(cluster)
