import {
  parquetMetadata,
  parquetSchema,
  type FileMetaData,
  type RowGroup as GroupMetadata,
  type SchemaElement,
  type SchemaTree,
} from 'hyparquet'
import { compressorsOf } from '../codecs.ts'
import type { Chunk } from '../pages/page-reader.ts'
import type { ParquetFooter, RowGroup } from '../footer/parquet-footer.ts'
import { DEFAULT_PARSERS, getMaxDefinitionLevel, getMaxRepetitionLevel } from '../hyparquet-internals.ts'

const INT96_BYTES = 12

/** Describes a row group's chunks to the page reader without their logical types, so that it converts no value. */
export async function physicalChunks(footer: ParquetFooter, group: RowGroup): Promise<Chunk[]> {
  const metadata = parquetMetadata(new Uint8Array(footer.tailFor([group])).buffer, { geoparquet: false })
  return await physicalChunksOf(metadata, metadata.row_groups[0]!)
}

export async function physicalChunksOf(metadata: FileMetaData, group: GroupMetadata): Promise<Chunk[]> {
  const compressors = await compressorsOf([group])
  const paths = leafPaths(parquetSchema(metadata))
  return group.columns.map(({ meta_data: meta }, at) => {
    const schemaPath = paths[at]
    if (meta === undefined || schemaPath === undefined) throw new Error('a column has no metadata')
    const { name, type_length: width = 0 } = schemaPath.at(-1)!.element
    const type = meta.type === 'INT96' ? 'FIXED_LEN_BYTE_ARRAY' : meta.type
    const element: SchemaElement = { name, type, type_length: meta.type === 'INT96' ? INT96_BYTES : width }
    const { codec, path_in_schema: pathInSchema } = meta
    return {
      meta,
      leaf: {
        type,
        codec,
        compressors,
        pathInSchema,
        schemaPath,
        element,
        parsers: DEFAULT_PARSERS,
        utf8: false,
      },
      levels: { defined: getMaxDefinitionLevel(schemaPath), repeated: getMaxRepetitionLevel(schemaPath) },
      checksums: false,
    }
  })
}

/** In the order of the chunks. Names would not do, because they may repeat. */
function leafPaths(tree: SchemaTree): SchemaTree[][] {
  if (tree.children.length === 0) return [[tree]]
  return tree.children.flatMap(leafPaths).map(path => [tree, ...path])
}
