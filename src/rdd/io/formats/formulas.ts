/** Patterns for escaping spreadsheet formulas (CSV injection). They are valid in JavaScript and in DuckDB. */
export const FORMULA_START = /^[=+\-@\t\r]/
export const NEGATIVE_NUMBER = /^-\d+(?:[.,]\d+)?(?:[eE][+-]?\d+)?$/

/** Puts an apostrophe before text that a spreadsheet would take for a formula. */
export function escapeFormula(text: string): string {
  return FORMULA_START.test(text) && !NEGATIVE_NUMBER.test(text) ? `'${text}` : text
}
