/**
 * Rows as bytes, and rows as values. `codec` serializes batches of rows in a columnar format, for shuffles, caches and object
 * files. `values` defines how values hash, compare and add up.
 *
 * Read first: `codec/batch-format.ts`, `codec/row-encoder.ts`, `values/hashing.ts`.
 */

export { ByteWriter } from './codec/byte-writer.ts'
export { copyRow } from './codec/copy-row.ts'
export {
  classOf,
  declareClass,
  declaredId,
  declaredPrototype,
  isDeclared,
  useClasses,
  watchEncoded,
} from './codec/declared-classes.ts'
export { allExtraNames, LISTED_LENGTH_MAX } from './codec/extra-properties.ts'
export { estimateBytes } from './codec/estimate-bytes.ts'
export { rowSelection, type FieldSelection } from './selection.ts'
export { narrower, recordBuilder, type RecordBuilder } from './codec/row-builder.ts'
export { decodeBatches, decodePairBatches, decodeRows, wholeBatchBytes } from './codec/row-decoder.ts'
export { encodeRows, encodeSmallBuckets, joined, PairEncoder, RowEncoder } from './codec/row-encoder.ts'
export { GATHER_ROWS, prefetchTexts, ROW_BITS, ROW_MASK, textsOf } from './codec/text/text-column.ts'
export { encodeTextPairs, textPairBatches, type TextPairs } from './codec/text/text-pairs.ts'
export { TextSlices } from './codec/text/text-slices.ts'
export { decodeJoinedPairs } from './codec/tiny-pairs.ts'
export { takeUndeclared } from './codec/undeclared-classes.ts'
export { areWholeBatches, BatchCutter, wholeBatches } from './codec/whole-batches.ts'
