import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { fitBundle } from '../../../../src/node/packages/fit-bundle.ts'
import { installedPackages, SHOAL_ROOT } from '../../../../src/node/packages/installed-packages.ts'
import type { Addon, InstalledPackage, Manifest } from '../../../../src/node/packages/manifest.ts'
import { addonFits, addonOf, thisPlatform } from '../../../../src/node/packages/platform.ts'

const LINUX = { os: 'linux', cpu: 'x64', libc: 'glibc', abi: '137' }

/** Packages by their paths below `/p`. */
function manifestOf(packages: Record<string, Partial<InstalledPackage> & { addons?: Addon[] }>): Manifest {
  const all = Object.entries(packages).map(([name, { addons = [], ...fields }]) => {
    const plain = {
      version: '1.0.0',
      required: [],
      optional: [],
      os: [],
      cpu: [],
      libc: [],
      hasVariants: false,
    }
    return { root: `/p/${name}`, name, addons, ...plain, ...fields }
  })
  const archives = all.map(({ root, addons }) => ({
    folder: root,
    hash: root,
    sizeBytes: 1,
    diskBytes: 1,
    addons,
  }))
  return { version: 1, packages: all, archives, files: [], links: [], shoal: [], named: [] }
}

function fitted(manifest: Manifest, own: string[] = []): Record<'sent' | 'own' | 'lacking', string[]> {
  const fit = fitBundle(manifest, LINUX, ({ name }) => (own.includes(name) ? `/own/${name}` : undefined))
  const names = (roots: Iterable<string>): string[] => [...roots].map(root => root.slice(3)).sort()
  return {
    sent: names(fit.archives.map(({ folder }) => folder)),
    own: names(fit.ownCopies.keys()),
    lacking: names(fit.lacking.keys()),
  }
}

test.each([
  [{ os: ['linux', 'darwin'], cpu: ['x64'] }, true],
  [{ os: ['!win32'] }, true],
  [{ os: ['!linux'] }, false],
  [{ cpu: ['arm64'] }, false],
  [{ libc: ['musl'] }, false],
  [{ addons: [{ os: 'darwin' }, { os: 'linux', cpu: 'x64' }] }, true],
  [{ addons: [{ os: 'linux', cpu: 'x64', libc: 'musl' }] }, false],
  [{ addons: [{ os: 'linux', cpu: 'x64', abi: '141' }] }, false],
])('a package with %j fits Linux on x64: %s', (fields, fits) => {
  expect(fitted(manifestOf({ a: fields })).sent).toEqual(fits ? ['a'] : [])
})

test('an optional dependency for another platform is left out', () => {
  const manifest = manifestOf({ watcher: { optional: ['/p/fsevents'] }, fsevents: { os: ['darwin'] } })
  expect(fitted(manifest)).toEqual({ sent: ['watcher'], own: [], lacking: ['fsevents'] })
})

test("a package with no variant for the peer's platform, or its dependent, is replaced by the peer's copy", () => {
  const manifest = manifestOf({
    app: { required: ['/p/sharp'] },
    'app/node_modules/inner': {},
    sharp: { optional: ['/p/mac'], hasVariants: true },
    mac: { os: ['darwin'] },
  })
  expect(fitted(manifest, ['sharp', 'app'])).toEqual({
    sent: ['app', 'app/node_modules/inner'],
    own: ['sharp'],
    lacking: ['mac'],
  })
  expect(fitted(manifest, ['app'])).toEqual({ sent: [], own: ['app'], lacking: ['mac', 'sharp'] })
  expect(fitted(manifest)).toEqual({ sent: [], own: [], lacking: ['app', 'mac', 'sharp'] })
})

test('the installed sharp fits this platform, and no other', () => {
  const root = join(SHOAL_ROOT, 'node_modules/sharp')
  const installed = installedPackages({ imported: new Map([[root, 'sharp']]), named: [], folders: [] })
  const manifest: Manifest = { version: 1, ...installed, archives: [], files: [] }
  expect(fitBundle(manifest, thisPlatform(), () => undefined).lacking.has(root)).toBe(false)
  const windows = { os: 'win32', cpu: 'x64', abi: '137' }
  expect(fitBundle(manifest, windows, () => undefined).lacking.get(root)?.reason).toContain('@img/sharp-')
})

test('the platform of an add-on is read from its file', () => {
  const builds = join(SHOAL_ROOT, 'node_modules/zeromq/build')
  const addons = readdirSync(builds, { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.node'))
    .map(path => ({ path, addon: addonOf(readFileSync(join(builds, path)))! }))
  expect(new Set(addons.map(({ addon }) => addon.os))).toEqual(new Set(['darwin', 'linux', 'win32']))
  expect(new Set(addons.flatMap(({ addon }) => addon.libc ?? []))).toEqual(new Set(['glibc', 'musl']))
  for (const { path, addon } of addons) {
    expect(path).toContain(`${addon.os}/${addon.cpu}/`)
    expect(addon.abi, 'Node-API fits every Node').toBeUndefined()
  }
  expect(addons.some(({ addon }) => addonFits(addon, thisPlatform()))).toBe(true)
  expect(addonOf(Buffer.from('not a library'.repeat(10)))).toBeUndefined()
})
