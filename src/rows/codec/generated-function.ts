import { compileFunction } from 'node:vm'

/** The file names of generated code begin with this in stack frames. Error reports leave such frames out. */
export const GENERATED_FILE = 'shoal-generated:'

/**
 * Compiles a function from text that the engine wrote. V8 shares type feedback between equal texts, so the name
 * becomes a part of the text: it says whose the copy is.
 * @param name What the function is, for stacks and profiles, too.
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
