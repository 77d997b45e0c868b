import { strictJsonLines } from '../base/content/json-rows.ts'
import { toWire } from '../base/index.ts'
import type { Mesh } from '../node/index.ts'
import type { ResultFormat } from './formats.ts'
import type { QueryScope } from './query-scope.ts'

type StatementResult = Awaited<ReturnType<Mesh['execute']>>
export type Chunks = Iterable<string | Uint8Array> | AsyncIterable<string | Uint8Array>

interface ResultOptions {
  format: ResultFormat
  escapeFormulas: boolean
  scope: QueryScope
}

/** The body of the response. */
export async function resultBytes(result: StatementResult, options: ResultOptions): Promise<Chunks> {
  const { command, table } = result
  if (table === undefined) return await summaryBytes(result, options)
  const { format, escapeFormulas, scope } = options
  const { signal } = scope
  if (format === 'csv') return table.bytes('csv', { escapeFormulas, signal })
  if (format === 'parquet') return table.bytes('parquet', { signal })
  const lines = strictJsonLines(table.bytes('json', { signal }))
  if (format === 'ndjson') return lines
  return jsonDocument({ command, columns: await table.columns({ signal }) }, lines, scope)
}

const SUMMARY_COLUMNS = [
  { name: 'message', type: 'VARCHAR' },
  { name: 'rows', type: 'BIGINT' },
  { name: 'version', type: 'BIGINT' },
] as const

/**
 * The one row of a statement that is not a query. No job writes it: a job that failed after the commit would make the client
 * repeat the statement.
 */
async function summaryBytes(result: StatementResult, { format, scope }: ResultOptions): Promise<Chunks> {
  const { command, message, rowCount: rows = null, version = null } = result
  const line = `${JSON.stringify({ message, rows, version })}\n`
  if (format === 'ndjson') return [line]
  if (format === 'json') return jsonDocument({ command, columns: SUMMARY_COLUMNS }, [line], scope)
  if (format === 'csv')
    return [`message,rows,version\n"${message.replaceAll('"', '""')}",${rows ?? ''},${version ?? ''}\n`]
  const { parquetWriteBuffer } = await import('hyparquet-writer')
  const file = parquetWriteBuffer({
    columnData: [
      { name: 'message', type: 'STRING', data: [message] },
      { name: 'rows', type: 'INT64', data: [rows === null ? null : BigInt(rows)] },
      { name: 'version', type: 'INT64', data: [version === null ? null : BigInt(version)] },
    ],
  })
  return [new Uint8Array(file)]
}

/** One object with each row on its own line, so that a reader can also parse the rows as they arrive. */
async function* jsonDocument(
  head: object,
  pieces: Iterable<string> | AsyncIterable<string>,
  scope: QueryScope,
): AsyncGenerator<string, void> {
  yield `${JSON.stringify(head).slice(0, -1)},"rows":[`
  let separator = '\n'
  try {
    for await (const lines of pieces) {
      yield separator + lines.trimEnd().replaceAll('\n', ',\n')
      separator = ',\n'
    }
  } catch (error) {
    const { code, message, details } = toWire(scope.shown(error))
    // Without the closing brace, so that no parser takes the rows for complete.
    yield `\n],"error":${JSON.stringify({ code, message, details })}\n`
    throw error
  }
  yield `\n],"warnings":${JSON.stringify(scope.warnings)}}\n`
}
