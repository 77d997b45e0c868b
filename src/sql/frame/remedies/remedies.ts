/**
 * What to write in place of PySpark's names. Names with the same remedy share a key, and ` or ` separates alternatives.
 * Each is code that runs as it is, for a DataFrame `df` with columns such as `name`, `n`, `day`, `list` and `map`.
 */
export type Remedies = Readonly<Record<string, string>>

/** The code of an `sql` template. In its text, `@n` stands for the column `n`. */
export function template(type: string, text: string): string {
  return `sql('${type}')\`${text.replaceAll(/@(\w+)/g, '${e.$1}')}\``
}

/** The remedies for functions that have the same name in DuckDB. */
export function sameInDuckDb(names: string, type: string, operands: string): Remedies {
  return Object.fromEntries(names.split(' ').map(name => [name, template(type, `${name}(${operands})`)]))
}

/** The code of a query over `df` and `other`. */
export function query(text: string): string {
  const tables = /\bother\b/.test(text) ? 'df, other' : 'df'
  return `mesh.sql(\`${text}\`, { tables: { ${tables} } }).toDF()`
}

/** For what neither Shoal nor DuckDB has. @param work What the function must do instead of the example's work. */
export function ownFunction(work: string): string {
  return `udf('VARCHAR', text => text.trim() /* ${work} here */)(e.name)`
}
