leat_room(record LIBS zstd lz4 snappy z)
if(TARGET record_torture_test)
  target_link_options(record_torture_test PRIVATE
    -Wl,--wrap=realloc,--wrap=inflateInit2_,--wrap=deflateInit2_
    -Wl,--wrap=LZ4F_createDecompressionContext,--wrap=ZSTD_createDCtx)
endif()
