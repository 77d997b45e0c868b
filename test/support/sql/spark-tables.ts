import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { zstdDecompressSync } from 'node:zlib'

/** The files of fixtures/delta-spark, by paths such as `/tables/plain/…` and `/expected/plain.json`. */
export function sparkFiles(): Record<string, Buffer> {
  const archive = readFileSync(new URL('../../fixtures/delta-spark/tables.tar.zst', import.meta.url))
  const folder = mkdtempSync(join(tmpdir(), 'spark-tables-'))
  try {
    execFileSync('tar', ['-xf', '-', '-C', folder], { input: zstdDecompressSync(archive) })
    const paths = readdirSync(folder, { recursive: true, withFileTypes: true })
      .filter(entry => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
    return Object.fromEntries(paths.map(path => [path.slice(folder.length), readFileSync(path)]))
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** Sorts rows by id and converts values to Spark's JSON form, with dates and timestamps normalized. */
export function comparable(rows: readonly unknown[]): object[] {
  const text = JSON.stringify(rows, (_, value) => (typeof value === 'bigint' ? Number(value) : value))
  const plain: { id: number }[] = JSON.parse(
    text.replaceAll(/T(\d\d:\d\d:\d\d)\.000Z/g, ' $1').replaceAll(' 00:00:00', ''),
  )
  return plain.sort((a, b) => a.id - b.id)
}

export function expectedRows(files: Record<string, Buffer>, name: string): object[] {
  const lines = String(files[`/expected/${name}`]).split('\n')
  return comparable(lines.filter(line => line !== '').map(line => JSON.parse(line)))
}
