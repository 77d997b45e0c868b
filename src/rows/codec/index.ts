/**
 * Rows as bytes, and rows as values. `codec` serializes batches of rows in a columnar format, for shuffles, caches and object
 * files. `values` defines how values hash, compare and add up.
 *
 * Read first: `codec/batch-format.ts`, `codec/row-encoder.ts`, `values/hashing.ts`.
 */

export { ByteWriter } from './byte-writer.ts'
export { classOf, declareClass, declaredPrototype, isDeclared } from './declared-classes.ts'
export { isForOlderReaders, writeForOlderReaders } from './extra-properties.ts'
export { estimateBytes } from './estimate-bytes.ts'
export { decodeBatches, decodePairBatches, decodeRows, wholeBatchBytes } from './row-decoder.ts'
export { encodeRows, encodeSmallBuckets, joined, PairEncoder, RowEncoder } from './row-encoder.ts'
export { GATHER_ROWS, prefetchTexts, ROW_BITS, ROW_MASK, textsOf } from './text-column.ts'
export { encodeTextPairs, textPairBatches, type TextPairs } from './text-pairs.ts'
export { TextSlices } from './text-slices.ts'
export { decodeJoinedPairs } from './tiny-pairs.ts'
export { takeUndeclared } from './undeclared-classes.ts'
export { areWholeBatches, BatchCutter, wholeBatches } from './whole-batches.ts'
