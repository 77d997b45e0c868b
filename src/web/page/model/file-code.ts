import type { TableFormat } from '../../api/api-types.ts'

/** The query and the line of code that the page offers for a path. */

export function queryOf(path: string): string {
  return `from '${literalPath(path).replaceAll("'", "''")}' limit 100`
}

/**
 * @param kind `binary`: neither a table nor text.
 * @param delimiter Of CSV that its preview has shown to be plain. Any other is left to SQL, which detects its dialect.
 */
export function codeOf(path: string, kind: TableFormat | 'text' | 'binary', delimiter?: string): string {
  // RDD sources treat a comma as a path separator; SQL does not.
  const quoted = JSON.stringify(literalPath(path).replaceAll(',', String.raw`\,`))
  const bySql = `await mesh.sql(${JSON.stringify(queryOf(path))}).take(5)`
  // SQL, and so the preview, has a column for each folder such as `year=2025`.
  if (/=.*\//s.test(path) && ['csv', 'jsonl', 'parquet'].includes(kind)) return bySql
  switch (kind) {
    case 'csv': {
      if (delimiter === undefined) return bySql
      const option = delimiter === ',' ? '' : `, delimiter: ${JSON.stringify(delimiter)}`
      return `await mesh.csv(${quoted}, { header: true${option} }).take(5)`
    }
    case 'json':
    case 'xlsx':
    case 'parts':
      return bySql
    case 'jsonl':
      return `await mesh.jsonLines(${quoted}).take(5)`
    case 'parquet':
    case 'delta':
      return `await mesh.parquet(${quoted}).take(5)`
    case 'text':
      return `await mesh.textFile(${quoted}).take(5)`
    case 'binary':
      return `await mesh.binaryFiles(${quoted}).first()`
  }
}

/** As `escaped` of base/paths/glob.ts, whose imports a browser may not load. */
function literalPath(path: string): string {
  return path.replaceAll(/[\\*?[\]{}]/g, String.raw`\$&`)
}
