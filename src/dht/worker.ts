/** The entry point for workers, which read and write block files directly. */
export { SMALL_BLOCK_BYTES, SMALL_READS } from './config.ts'
export { DraftWriter, type DraftAppend, type DraftPlace } from './writes/draft-writer.ts'
export { readBlockFile } from './store/block-file.ts'
export { blockDataPath } from './store/block-paths.ts'
