/** One value by MIME type. A frontend shows the richest type that it knows. */
export type Bundle = Record<string, unknown>

/** The method by which an object renders itself. Deno's kernel uses the same symbol, so packages already support it. */
export const SHOW: unique symbol = Symbol.for('Jupyter.display')

export interface Showable {
  [SHOW](): Bundle | Promise<Bundle>
}

export function isShowable(value: unknown): value is Showable {
  return typeof value === 'object' && value !== null && SHOW in value && typeof value[SHOW] === 'function'
}
