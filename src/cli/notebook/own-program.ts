import { fileURLToPath } from 'node:url'

/** The `shoal` command of this very installation, as a file for Node to run. */
export const PROGRAM = fileURLToPath(new URL('../../../bin/shoal.js', import.meta.url))
