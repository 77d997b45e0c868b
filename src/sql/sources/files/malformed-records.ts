import { createReadStream, createWriteStream } from 'node:fs'
import { rename } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import type { Scan } from '../../../rdd/plan/fragment.ts'
import { cut } from '../../../rdd/plan/traces/query-trace.ts'
import type { FragmentHost } from '../../duckdb/fragment-host.ts'

/** Implements `mode: 'dropMalformed'` of `mesh.read`. */

const SHOWN_CHARS = 100

interface StagedText {
  host: Pick<FragmentHost, 'warn'>
  file: { path: string }
}

/** Warns once for all files of a scan. */
export function warnOfDropped({ host, file }: StagedText, scan: Scan, record: string): void {
  host.warn(
    `dropped ${scan.files[0]!.path}`,
    `${file.path}: malformed records were dropped, such as: ${cut(record.trim(), SHOWN_CHARS)}`,
  )
}

/**
 * Empties the lines of a local file that are no JSON records, so that the others keep their numbers. DuckDB's
 * `ignore_errors` would make rows of NULL of them, and NULL of any value that does not fit its type.
 * @returns the first such line
 */
export async function dropMalformedLines(path: string): Promise<string | undefined> {
  let first: string | undefined
  const kept = (line: string): string => {
    if (line.trim() === '' || isRecord(line)) return line
    first ??= Buffer.from(line, 'latin1').toString()
    return ''
  }
  async function* keptLines(chunks: AsyncIterable<string>): AsyncGenerator<string> {
    let rest = ''
    for await (const chunk of chunks) {
      const end = chunk.lastIndexOf('\n') + 1
      if (end > 0) {
        yield (rest + chunk.slice(0, end)).split('\n').map(kept).join('\n')
        rest = ''
      }
      rest += chunk.slice(end)
    }
    yield kept(rest)
  }
  // Latin-1 keeps every byte, so DuckDB still reports a wrong encoding.
  const copy = `${path}-kept`
  await pipeline(createReadStream(path, 'latin1'), keptLines, createWriteStream(copy, 'latin1'))
  await rename(copy, path)
  return first
}

function isRecord(line: string): boolean {
  try {
    return JSON.parse(line) instanceof Object
  } catch {
    return false
  }
}
