/** Parquet's metadata, as far as the writer can store it. It depends on an older hyparquet than the one that reads. */

import type { writeMetadata, writePageHeader } from '../hyparquet-internals.ts'

export type { SchemaElement } from 'hyparquet-writer'
export type PageHeader = Parameters<typeof writePageHeader>[1]
export type RowGroup = Parameters<typeof writeMetadata>[1]['row_groups'][number]
export type ColumnMetaData = NonNullable<RowGroup['columns'][number]['meta_data']>
