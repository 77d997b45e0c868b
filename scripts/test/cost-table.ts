import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export const COST_TABLE = 'scripts/test/costs.tsv'
const PATH = join(import.meta.dirname, '../..', COST_TABLE)

export interface CostRow {
  /** Git's id of the content that was tested, or `failed`. */
  id: string
  /** How long a file occupied one test process, which includes the work of the processes that it used. 0 if unknown. */
  seconds: number
}

/** What the last `npm run test:full` recorded for each slow file and source folder, by path. */
export type CostTable = ReadonlyMap<string, CostRow>

export function readCostTable(): CostTable {
  const rows = (existsSync(PATH) ? readFileSync(PATH, 'utf8') : '').matchAll(/^(.+)\t(\w+)\t(\d+)$/gm)
  return new Map(rows.map(([, path, id, seconds]) => [path!, { id: id!, seconds: Number(seconds) }]))
}

export function writeCostTable(table: CostTable): void {
  const lines = Array.from(table, ([path, { id, seconds }]) => `${path}\t${id}\t${seconds}\n`)
  writeFileSync(PATH, `path\tid\tseconds\n${lines.join('')}`)
}

export function isSlow(path: string): boolean {
  return path.endsWith('.slow.test.ts')
}

/** A slow file's recorded seconds, or those of a typical file of its kind. */
export function costOf(table: CostTable, file: string): number {
  return table.get(file)?.seconds || (file.startsWith('test/e2e/') ? 60 : 20)
}
