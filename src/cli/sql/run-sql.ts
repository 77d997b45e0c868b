import { extname } from 'node:path'
import { jsonArray, strictJsonLines } from '../../base/content/json-rows.ts'
import { hasCode, invalidOption } from '../../base/errors.ts'
import type { Mesh } from '../../node/index.ts'
import { isS3Path } from '../../rdd/plan/remote-access.ts'
import { attachedToCompute } from '../attached.ts'
import { JobBar } from '../job/job-bar.ts'
import type { Settings } from '../settings.ts'
import { note, print, printBytes, printJson } from '../terminal/terminal.ts'
import { queryText } from './query-text.ts'
import { showResult } from './show-rows.ts'
import type { Table } from '../../sql/client.ts'

type Format = 'table' | 'csv' | 'tsv' | 'json' | 'jsonl' | 'parquet'

export interface SqlCommandOptions {
  file?: string
  format?: Format
  escapeFormulas?: boolean
  out?: string
  overwrite?: boolean
  maxRows?: number
  table?: Record<string, string>
  value?: Record<string, string>
  timeZone?: string
  explain?: boolean
  analyze?: boolean
}

interface Request extends SqlCommandOptions {
  text: string
  format: Format
  json: boolean
}

const ENDINGS: Readonly<Record<string, Format>> = {
  '.csv': 'csv',
  '.json': 'jsonl',
  '.jsonl': 'jsonl',
  '.ndjson': 'jsonl',
}

/** `shoal sql`. Ctrl-C cancels the query. */
export async function runSql(
  query: string | undefined,
  options: SqlCommandOptions,
  settings: Settings,
): Promise<void> {
  const { json } = settings
  const format = formatOf(options, json)
  if (options.maxRows !== undefined && format !== 'table')
    throw invalidOption('--max-rows', 'it shortens tables only; use LIMIT in the query')
  if (options.escapeFormulas === true && format !== 'csv' && format !== 'tsv')
    throw invalidOption('--escape-formulas', 'it needs --format csv or --format tsv')
  const text = await queryText(query, options.file)
  await attachedToCompute(settings, async (mesh, signal) => {
    using bar = new JobBar()
    using _events = mesh.onJobEvent(event => bar.onEvent(event))
    try {
      await answer(mesh, { ...options, text, format, json }, signal)
    } catch (error) {
      throw signal.aborted && !hasCode(error, 'UNKNOWN_OUTCOME') ? signal.reason : error
    }
  })
}

function formatOf({ format, out, overwrite }: SqlCommandOptions, json: boolean): Format {
  if (out !== undefined) {
    if (!out.startsWith('/') && !isS3Path(out))
      throw invalidOption(
        '--out',
        `it takes a path of the mesh, such as /report; for a local file, write --format csv > ${out}`,
      )
    if (format === 'table') throw invalidOption('--format', '--out saves parquet, csv, tsv or jsonl')
    return format ?? ENDINGS[extname(out).toLowerCase()] ?? 'parquet'
  }
  if (overwrite === true) throw invalidOption('--overwrite', 'it needs --out')
  if (json && format !== undefined && format !== 'json')
    throw invalidOption('--format', `--json prints JSON, not ${format}`)
  if (format === 'parquet' && process.stdout.isTTY)
    throw invalidOption('--format', 'Parquet is not text: add > rows.parquet, or --out /path')
  return format ?? (json ? 'json' : 'table')
}

async function answer(mesh: Mesh, request: Request, signal: AbortSignal): Promise<void> {
  const { text, format, json, out, value, timeZone, maxRows, explain = false, analyze = false } = request
  const options = {
    tables: request.table ?? {},
    asText: true,
    ...(value === undefined ? {} : { values: value }),
    ...(timeZone === undefined ? {} : { timeZone }),
  }
  if (explain || analyze) {
    const table = mesh.sql(text, options)
    return json
      ? printJson(await table.steps({ analyze, signal }))
      : print(await table.explain({ analyze, signal }))
  }
  const show = { maxRows, signal, more: '--max-rows or --format csv shows more' }
  let queriesLeft = 0
  let hasQuery = false
  const last = await mesh.execute(text, {
    ...options,
    signal,
    onStart: commands => {
      queriesLeft = commands.filter(command => command === 'SELECT' || command === 'EXPLAIN').length
      hasQuery = queriesLeft > 0
      if (out !== undefined && !hasQuery)
        throw invalidOption('--out', 'it saves the rows of a query, and there is none')
    },
    onResult: async result => {
      const { table } = result
      if (table === undefined || format === 'table') await showResult(result, show)
      // One file or stream has one set of columns.
      else if (--queriesLeft > 0) await showResult(result, { ...show, isAside: true })
      else await output(table, request, signal)
    },
  })
  if (json && !hasQuery) printJson(last)
}

async function output(table: Table, request: Request, signal: AbortSignal): Promise<void> {
  const { format, json, out, overwrite = false, escapeFormulas = false } = request
  const isCsv = format === 'csv' || format === 'tsv'
  const csv = { delimiter: format === 'tsv' ? '\t' : ',', escapeFormulas }
  if (out !== undefined) {
    if (format === 'parquet') await table.saveAsParquet(out, { overwrite, signal })
    else if (isCsv) await table.saveAsCsv(out, { ...csv, overwrite, signal })
    else await table.saveAsJsonLines(out, { overwrite, signal })
    if (json) printJson({ path: out })
    else note(`saved in ${out}`)
  } else if (isCsv || format === 'parquet') {
    const chunks = isCsv ? table.bytes('csv', { ...csv, signal }) : table.bytes('parquet', { signal })
    for await (const chunk of chunks) await printBytes(chunk)
  } else {
    const lines = strictJsonLines(table.bytes('json', { signal }))
    for await (const piece of format === 'json' ? jsonArray(lines) : lines)
      await printBytes(Buffer.from(piece))
  }
}
