import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'

const PACKAGE_ROOT = /^.*[\\/]node_modules[\\/](@[^\\/]+[\\/])?[^\\/]+/
const LICENCE_FILE = /^(licen[cs]e|copying|notice|copyright)/i
const SEPARATOR = `\n\n${'='.repeat(80)}\n`

const manifest = z.object({ name: z.string(), version: z.string(), license: z.string().optional() })

/**
 * The name, version and licence of each package that one of these files belongs to.
 * @throws if a package has no licence text
 */
export function licenceNotices(files: readonly string[]): string {
  const roots = new Set(files.flatMap(file => PACKAGE_ROOT.exec(file)?.[0] ?? []))
  const notices = new Set(roots.values().map(noticeOf))
  return `${['This folder contains code of the following packages.', ...[...notices].sort()].join(SEPARATOR)}\n`
}

function noticeOf(root: string): string {
  const read = (file: string): string => readFileSync(join(root, file), 'utf8').trim()
  const { name, version, license } = manifest.parse(JSON.parse(read('package.json')))
  const texts = readdirSync(root)
    .filter(file => LICENCE_FILE.test(file))
    .map(read)
  if (texts.length === 0) {
    if (!license?.split(' OR ').includes('Apache-2.0'))
      throw new Error(`${name} cannot be bundled: it has no licence file`)
    texts.push("Used under the Apache License 2.0, whose text is in Shoal's file LICENSE.")
  }
  return [`${name} ${version}`, ...texts].join('\n\n')
}
