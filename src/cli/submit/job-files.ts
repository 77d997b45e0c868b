import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { ShoalError } from '../../base/errors.ts'
import { programFiles, type ProgramFiles } from '../../rdd/client.ts'
import { findTsx, withJobLoader } from '../job/job-file.ts'

/**
 * Finds all that `shoal run` would load for a job file, without running it.
 * @throws LOCAL_FILE for a missing file or import, SYNTAX_ERROR
 */
export async function jobFiles(file: string): Promise<ProgramFiles> {
  const found = await withJobLoader(file, programFiles)
  const tsx = findTsx(file)
  if (tsx === undefined) return found
  if ('TSX_TSCONFIG_PATH' in process.env) {
    const [option, reason] = [
      'TSX_TSCONFIG_PATH',
      'a submitted program uses the tsconfig.json nearest to its file',
    ]
    throw new ShoalError('CONFIG_INVALID', { option, reason }, `${option} is set, but ${reason}`)
  }
  const root = realpathSync(tsx.root)
  found.imported.set(root, 'tsx')
  if (root !== tsx.root) found.links.set(tsx.root, root)
  const configs = new Set(tsx.tsconfig === undefined ? [] : [tsx.tsconfig])
  for (const config of configs) {
    found.files.add(config)
    for (const base of basesOf(config)) configs.add(base)
  }
  return found
}

/** The files that a tsconfig.json extends. It may have comments, so it is searched instead of parsed. */
function basesOf(config: string): string[] {
  const value = /"extends"\s*:\s*("[^"]*"|\[[^\]]*\])/.exec(readFileSync(config, 'utf8'))?.[1] ?? ''
  const require = createRequire(config)
  return [...value.matchAll(/"([^"]+)"/g)].flatMap(([, name = '']) => {
    for (const candidate of [name, `${name}/tsconfig.json`]) {
      try {
        const base = require.resolve(candidate)
        if (base.endsWith('.json')) return [base, ...manifestOf(base)]
      } catch {
        // tsx reports a base that does not exist.
      }
    }
    return []
  })
}

/** A package of shared settings may map their names in its `exports`. */
function manifestOf(base: string): string[] {
  const root = /^.*[\\/]node_modules[\\/](@[^\\/]+[\\/])?[^\\/]+[\\/]/.exec(base)?.[0]
  return root !== undefined && existsSync(`${root}package.json`) ? [`${root}package.json`] : []
}
