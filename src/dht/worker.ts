/** What threads that run tasks need of this folder: blocks are read where they lie. */
export { SMALL_BLOCK_BYTES, SMALL_READS } from './config.ts'
export { readBlockFile } from './store/block-file.ts'
export { blockDataPath } from './store/block-paths.ts'
