import { compileFunction } from 'node:vm'
import { ownContext } from '../../base/process/realm.ts'
import { factories } from './factory-cache.ts'

/** The file names of generated code begin with this in stack frames. Error reports leave such frames out. */
export const GENERATED_FILE = 'shoal-generated:'

/**
 * Compiles generated code, or returns the function that was compiled for the same name and text. V8 shares type feedback
 * between identical sources, so the name is appended to keep the copies of different names apart.
 * @param name Also appears in stack traces and profiles.
 */
export function generateFunction(
  parameters: readonly string[],
  body: string,
  name: string,
): (...values: never[]) => unknown {
  const text = `${body}\n//${name.replaceAll(/[\r\n\u2028\u2029]/g, ' ')}`
  const compile = (): Function =>
    compileFunction(text, parameters, { filename: `${GENERATED_FILE}${name}`, parsingContext: ownContext })
  return factories.get(`(${parameters.join()})${text}`, compile) as (...values: never[]) => unknown
}
