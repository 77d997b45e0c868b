import { compileFunction } from 'node:vm'

/** The file names of generated code begin with this in stack frames. Error reports leave such frames out. */
export const GENERATED_FILE = 'shoal-generated:'

/**
 * Compiles generated code. V8 shares type feedback between identical sources, so the name is appended to keep copies
 * apart.
 * @param name Also appears in stack traces and profiles.
 */
export function generateFunction(
  parameters: readonly string[],
  body: string,
  name: string,
): (...values: never[]) => unknown {
  const text = `${body}\n//${name.replaceAll(/[\r\n\u2028\u2029]/g, ' ')}`
  return compileFunction(text, parameters, { filename: `${GENERATED_FILE}${name}` }) as (
    ...values: never[]
  ) => unknown
}
