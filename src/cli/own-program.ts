import { fileURLToPath } from 'node:url'

/** Path of this installation's `shoal` script. */
export const PROGRAM = fileURLToPath(new URL('../../bin/shoal.js', import.meta.url))
