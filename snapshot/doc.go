// Package snapshot turns the state of a Machine into bytes and back. Raft keeps these files,
// operators back them up, and replicas compare their digests.
//
// # Contract
//
// Read restores exactly the state that Write saved, or fails: a truncated, changed or padded file
// never restores. Equal states give equal bytes. An unknown version (ErrVersion), damage
// (ErrCorrupt) and an error of the reader, such as a failing disk, are different errors. Both
// directions stream, with a few blocks in memory. A restored machine has passed Machine.Check.
//
// # Format
//
// The layout of version 1:
//
//	magic    "GROVESNP"              8 bytes
//	version  u16 big-endian          2 bytes
//	block*   length u32 big-endian (not 0) | zstd frame, which decompresses to whole rows:
//	           row*  kind u8 | length uvarint | CBOR body
//	end      length u32 = 0 | rows u64 big-endian | SHA-256 of every byte of the file before it
//
// The rows are those of fsm.Frozen.Rows, in its canonical order.
//
// Operators get a snapshot in an archive (Export), because Vault's clients expect an archive with the
// file SHA256SUMS.sealed. Every reader takes both a plain snapshot and an archive. The archive is a
// gzipped tar of
//
//	state.snap.000001 …   parts of the snapshot, in their order
//	SHA256SUMS.sealed     the SHA-256 of each part, in the form of sha256sum -c
//
// An archive without the last file is incomplete.
//
// The first row names the cluster version. If this build does not know that version, it cannot
// decode the other rows: Inspect verifies only the checksums, and Read fails with ErrVersion.
//
// An encrypted snapshot has the same layout, and these rows:
//
//	header   only the cluster version
//	kind 0   the Label, in the first block
//	kind 0*  pieces of a ciphertext, which decrypts to a plain snapshot
//
// Inspect verifies it without a key, and Read fails with ErrEncrypted. Package cluster/archive has the
// cryptography.
//
// # Decisions
//
//   - An encrypted snapshot is no new version of the format, so that the command line of an earlier
//     release still verifies, saves and uploads it.
//   - The checksum covers the compressed bytes. A zstd frame header has a bit that no decoder
//     reads, so a checksum over the rows would accept a file in which it is flipped.
//   - Rows are in the order of creation, parents before children, so that reading can link them.
//     The order in memory differs between a replica that replayed the log and one that restored.
//   - Dead tokens that wait to be reclaimed are included with their order, so that all replicas
//     continue alike.
//   - Write decodes each block before it writes it. An unreadable snapshot would replace the last
//     good one, and Raft would compact the log.
//   - One goroutine encodes the rows, so the blocks are the same for any number of processors.
//     Others compress and verify them.
//   - Rows are linked by one goroutine, because the lists of siblings and paths follow the order
//     of the rows. Others run ahead: they decompress, decode, encode the properties, and allocate
//     the memory. Check is the only protection against a state written by a faulty build, and its
//     parts run concurrently.
//   - Every token row repeats its properties. Compression removes the repetition from the file, and
//     the decoder skips the fields that equal those of the previous row.
//   - The fixtures in testdata are kept forever, one set for each version of the format.
//     scripts/golden adds missing ones and never rewrites a .snap file.
package snapshot
