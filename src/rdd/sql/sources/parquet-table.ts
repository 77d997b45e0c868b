import { writeFile } from 'node:fs/promises'
import { reader } from '../../duckdb/input-views.ts'
import { PARQUET_MAGIC, ParquetFooter, type RowGroup } from '../../duckdb/parquet-footer.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { Column } from '../../plan/fragment.ts'
import { bytesOfPieces, RANGED_TYPE, type Piece } from '../steps/relation.ts'
import {
  blockPieces,
  commonColumns,
  ofEachFile,
  ofSample,
  type FileLook,
  type Findings,
} from './file-look.ts'
import { passedOn } from './reader-options.ts'

/** Reads the footers of all files. DuckDB names the columns once for each schema among them. */
export async function parquetTable(look: FileLook): Promise<Findings> {
  const { files, database } = look
  const options = passedOn(look.options)
  const footers = await ofEachFile(look, file => ParquetFooter.read(file))
  const kinds = new Map<string, { index: number; path: string; columns: Column[] }>()
  const columnBytes = new Map<string, number>()
  const pieces: Piece[][] = []
  for (const [index, footer] of footers.entries()) {
    const file = files[index]!
    let kind = kinds.get(footer.schema)
    if (kind === undefined) {
      const sample = database.newPath()
      await writeFile(sample, [PARQUET_MAGIC, footer.tailFor([])])
      const columns = await ofSample(
        file.path,
        sample,
        database.describe(`FROM ${reader('parquet', [sample], options)}`),
      )
      kinds.set(footer.schema, (kind = { index: kinds.size, path: file.path, columns }))
    }
    const columns = kind.columns.map(({ name, type }) => ({ name: folded(name), type }))
    for (const { column, start, end } of footer.groups.flatMap(({ chunks }) => chunks)) {
      const name = columns[column]?.name ?? ''
      columnBytes.set(name, (columnBytes.get(name) ?? 0) + end - start)
    }
    const isInOrder = footer.groups.every(({ start }, at, all) => at === 0 || start > all[at - 1]!.start)
    // Rows are numbered from the first row group that DuckDB sees.
    const mayCut = isInOrder && !look.options.passed.has('file_row_number')
    const blocks = blockPieces(file, index, mayCut)
    pieces.push(mayCut ? groupPieces(footer.groups, blocks, columns) : blocks)
  }
  const totalBytes = bytesOfPieces(pieces.flat())
  return {
    columns: await commonColumns([...kinds.values()], look),
    readings: [...kinds.values()].map(({ columns }) => ({
      names: columns.map(({ name }) => name),
      options,
      headOptions: [],
    })),
    readingOf: footers.map(({ schema }) => kinds.get(schema)!.index),
    guessedWhole: [],
    pieces: pieces.flat(),
    shares: new Map([...columnBytes].map(([name, bytes]) => [name, bytes / totalBytes])),
  }
}

function groupPieces(
  groups: readonly RowGroup[],
  blocks: readonly Piece[],
  columns: readonly Column[],
): Piece[] {
  let block = 0
  return groups.map(({ start, end, chunks }, at) => {
    while (blocks[block]!.end <= start) block++
    const known = chunks.flatMap(({ column, bounds }) => {
      const { name = '', type = '' } = columns[column] ?? {}
      return bounds !== undefined && RANGED_TYPE.test(type) ? [[name, bounds] as const] : []
    })
    return { ...blocks[block]!, start, end: groups[at + 1]?.start ?? end, bounds: new Map(known) }
  })
}
