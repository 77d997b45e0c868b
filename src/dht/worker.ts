/** What threads that run tasks need of this folder: they read and write the files of blocks themselves. */
export { SMALL_BLOCK_BYTES, SMALL_READS } from './config.ts'
export { DraftWriter, type DraftPiece, type DraftPlace } from './writes/draft-writer.ts'
export { readBlockFile } from './store/block-file.ts'
export { blockDataPath } from './store/block-paths.ts'
