export { classOf, declareClass, declaredPrototype, isDeclared } from './declared-classes.ts'
export { isForOlderReaders, writeForOlderReaders } from './extra-properties.ts'
export { estimateBytes } from './estimate-bytes.ts'
export {
  decodeBatches,
  decodePairBatches,
  decodeRows,
  wholeBatchBytes,
} from './row-decoder.ts'
export { encodeRows, joined, PairEncoder, RowEncoder } from './row-encoder.ts'
export { textsOf } from './text-column.ts'
export { encodeTextPairs, textPairBatches, type TextPairs } from './text-pairs.ts'
export { TextSlices } from './text-slices.ts'
export { takeUndeclared } from './undeclared-classes.ts'
