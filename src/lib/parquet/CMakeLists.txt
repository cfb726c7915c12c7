leat_room(parquet LIBS zstd z)
