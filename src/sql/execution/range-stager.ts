import type { Scan, ScannedRange } from '../../rdd/plan/fragment.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import type { Database } from '../duckdb/database.ts'
import type { FragmentHost } from '../duckdb/fragment-host.ts'
import { textJoiner } from '../sources/csv/joined-text.ts'
import {
  isSmall,
  stageJoined,
  type Staged,
  type Stager,
  type Unstaged,
} from '../sources/files/joined-files.ts'
import { readsJsonLines } from '../sources/files/record-limits.ts'
import { footerOf, stageParquet, stageText } from '../sources/files/staged-files.ts'
import { sizeOfGroups, sizeOfText } from '../sources/files/staged-size.ts'
import { inLineBatches } from '../sources/json/line-batches.ts'
import { cachedJoin } from '../sources/parquet/cached-joins.ts'
import { mayMoveRows, parquetJoiner } from '../sources/parquet/joined-parquet.ts'
import { hasOversizedGroup } from '../sources/parquet/oversized-groups.ts'
import { checkedProjection } from '../sources/parquet/checked-projection.ts'
import type { Projection } from '../sources/parquet/projection.ts'
import { hasUnsupportedChunk } from '../duckdb/parquet/unsupported-chunks.ts'

/** Stages the ranges of stored files that a task reads, each once for all references to its table and all attempts. */
export class RangeStager {
  readonly #staged = new Map<string, Staged[]>()
  readonly #database: Database
  readonly #host: FragmentHost
  readonly #signal: AbortSignal

  constructor(database: Database, host: FragmentHost, signal: AbortSignal) {
    this.#database = database
    this.#host = host
    this.#signal = signal
  }

  /**
   * @param group One range, or several small files with the same reading.
   * @param wanted The columns to read. Of Parquet, only the fields that their types have are staged.
   * @param inBatches Rewrites Parquet and long JSON lines as small files, even if their sizes show no need.
   */
  async stage(
    group: readonly ScannedRange[],
    scan: Scan,
    wanted: readonly TypedColumn[],
    inBatches: boolean,
  ): Promise<Staged[]> {
    const task = { host: this.#host, signal: this.#signal, format: scan.format }
    const files = group.map(({ file, start, end }) => ({
      ...task,
      file: scan.files[file]!,
      range: { start, end },
    }))
    const first = files[0]!
    const { rows } = group[0]!
    const key = keyOf(group, scan, wanted)
    let staged = this.#staged.get(key)
    const reading = scan.readings[first.file.reading]!
    const mayRewrite = scan.format === 'parquet' && mayMoveRows(reading)
    const isForced = rows !== undefined || (mayRewrite && inBatches && files.length === 1)
    if (staged === undefined || (isForced && staged[0]?.rows === undefined)) {
      if (!isForced && isSmall(scan, first.file, first.range))
        staged = await this.#joined(files, scan, wanted)
      else if (
        isForced ||
        (mayRewrite && (await hasOversizedGroup(first, await projected(first, scan, wanted))))
      )
        staged = await this.#inBatches(first, rows, scan, wanted)
      else staged = [await this.#alone(first, scan, wanted)]
    }
    if (inBatches && readsJsonLines(reading.options)) staged = await this.#inLineBatches(staged)
    this.#staged.set(key, staged)
    return files.length > 1 ? staged : staged.map(each => ({ ...each, file: first.file }))
  }

  #joined(files: readonly Unstaged[], scan: Scan, wanted: readonly TypedColumn[]): Promise<Staged[]> {
    const reading = scan.readings[files[0]!.file.reading]!
    const stager: Stager = {
      newPath: () => this.#database.newPath(),
      alone: file => this.#alone(file, scan, wanted),
    }
    if (scan.format !== 'parquet') return stageJoined(files, textJoiner(scan, reading), stager)
    const way = [reading, scan.table === undefined, scan.mapping, columnsKey(wanted)]
    return cachedJoin(files, way, stager, () =>
      stageJoined(files, parquetJoiner(scan, reading, wanted), stager),
    )
  }

  async #alone(file: Unstaged, scan: Scan, wanted: readonly TypedColumn[]): Promise<Staged> {
    const staging = { ...file, path: this.#database.newPath() }
    if (scan.format !== 'parquet') {
      await stageText(staging, scan)
      return { ...staging, size: sizeOfText(staging.path, scan.format) }
    }
    const { footer, columns } = await projected(file, scan, wanted)
    const keepsFooter = !hasUnsupportedChunk(footer.groupsIn(file.range), columns)
    if (!keepsFooter) {
      const { stageDecoded } = await import('../sources/parquet/staged-batches.ts')
      await stageDecoded(staging, { footer, columns })
    } else await stageParquet(staging, footer, columns)
    return {
      ...staging,
      footer,
      keepsFooter,
      size: sizeOfGroups(footer, footer.groupsIn(file.range), columns),
    }
  }

  async #inLineBatches(files: readonly Staged[]): Promise<Staged[]> {
    const batches: Staged[][] = []
    for (const file of files) batches.push(await inLineBatches(file, () => this.#database.newPath()))
    return batches.flat()
  }

  async #inBatches(
    file: Unstaged,
    rows: ScannedRange['rows'],
    scan: Scan,
    wanted: readonly TypedColumn[],
  ): Promise<Staged[]> {
    // Most queries do not need Parquet's decoders and encoders in JavaScript.
    const { stageInBatches } = await import('../sources/parquet/staged-batches.ts')
    const { footer, columns } = await projected(file, scan, wanted)
    return await stageInBatches(file, { footer, columns, rows }, () => this.#database.newPath())
  }
}

async function projected(file: Unstaged, scan: Scan, wanted: readonly TypedColumn[]): Promise<Projection> {
  return await checkedProjection(file, await footerOf(file), scan, wanted)
}

/** Equal for ranges whose staged files are interchangeable. */
function keyOf(group: readonly ScannedRange[], scan: Scan, wanted: readonly TypedColumn[]): string {
  const first = scan.files[group[0]!.file]!
  const reading = scan.readings[first.reading]!
  return JSON.stringify([
    group.map(({ file, start, end, rows }) => [
      scan.files[file]!.path,
      scan.files[file]!.fileId,
      start,
      end,
      rows,
    ]),
    scan.format,
    scan.encoding,
    group.length > 1
      ? [reading, first.constants]
      : [
          reading.quoting,
          reading.footerLines,
          reading.spacesAreNull,
          reading.skipsDelimiterLines,
          reading.isPadded,
          reading.endsWithDelimiters && reading.names.length,
          reading.quotedTitleLines,
          mayMoveRows(reading),
          readsJsonLines(reading.options),
        ],
    columnsKey(wanted),
    scan.mapping,
  ])
}

function columnsKey(columns: readonly TypedColumn[]): string[] {
  return [...new Set(columns.map(({ name, type }) => `${name} ${sqlName(type)}`))]
}
