#ifndef CROCKSREADS_H
#define CROCKSREADS_H

#include <stdbool.h>

#ifdef __cplusplus
extern "C" {
#endif

// Non-blocking reads for RocksDB: from its own memory and from the page cache, never from the disk.
// RocksDB's C interface offers only the first (docs/decisions/0002-metadata-engine.md).

// Installs the file system that makes them possible in a `rocksdb_options_t`.
void crocksreads_install(void *options);
// Until `crocksreads_end`, reads of tables on this thread fail instead of waiting for the disk.
void crocksreads_begin(void);
// Returns false if a read has failed for that reason: RocksDB's result is void then.
bool crocksreads_end(void);

// Ends the manual compactions of a `rocksdb_t`, and refuses further ones.
void crocksreads_stop_compactions(void *database);

#ifdef __cplusplus
}
#endif

#endif
