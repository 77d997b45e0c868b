/**
 * All that Shoal uses of hyparquet and its writer beyond their public interfaces. Any release may change these, so the
 * versions are pinned, and no other file imports their internal modules.
 */

export { parquetHeader } from 'hyparquet/src/column.js'
export { ParquetTypes } from 'hyparquet/src/constants.js'
export { DEFAULT_PARSERS, convert } from 'hyparquet/src/convert.js'
export { decompressPage } from 'hyparquet/src/datapage.js'
export { readPlain } from 'hyparquet/src/plain.js'
export { getMaxDefinitionLevel, getMaxRepetitionLevel, getTreePath, isMapLike } from 'hyparquet/src/schema.js'
export { readVarInt, readZigZagBigInt } from 'hyparquet/src/thrift.js'
export { decodeVariantColumn } from 'hyparquet/src/variant.js'
export { writePageHeader } from 'hyparquet-writer/src/datapage.js'
export { writeMetadata } from 'hyparquet-writer/src/metadata.js'
export { writePlain } from 'hyparquet-writer/src/plain.js'
export { serializeTCompactProtocol } from 'hyparquet-writer/src/thrift.js'
