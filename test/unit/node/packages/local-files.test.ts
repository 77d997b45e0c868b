import { realpathSync, symlinkSync } from 'node:fs'
import { join, relative } from 'node:path'
import { expect, test } from 'vitest'
import { installedPackages, SHOAL_ROOT } from '../../../../src/node/packages/installed-packages.ts'
import { matchingFiles } from '../../../../src/node/packages/local-files.ts'
import { PackageFolder } from '../../../support/closure/package-folder.ts'

test('patterns and folders leave out secrets, which are sent only by their exact names', async () => {
  using folder = new PackageFolder()
  const secrets = [
    '.env',
    'a/.env.local',
    'a/prod.env',
    '.shoal/run/p1.json',
    'peer/mesh.key',
    'peer/meta/log',
    'a/prod.key',
    'a/identity.key',
    'a/meta/log',
  ]
  for (const path of [...secrets, 'a/b/c.txt', 'a/.hidden', 'x[1].txt']) folder.write(path, 'ab'.repeat(32))
  symlinkSync('..', join(folder.directory, 'a/b/circle'))
  symlinkSync('nowhere', join(folder.directory, 'a/dangling'))
  const match = async (...patterns: string[]): Promise<string[]> =>
    (await matchingFiles(patterns, folder.directory))
      .map(({ path }) => relative(folder.directory, path))
      .sort()

  expect(await match('.')).toEqual(['a/b/c.txt', 'x[1].txt'])
  expect(await match('*', 'a/.*', 'x[1].txt')).toEqual(['a/.hidden', 'a/b/c.txt', 'x[1].txt'])
  expect(await match(...secrets)).toEqual(secrets.toSorted())
  for (const pattern of ['missing.txt', '*.csv', '.e*', '.shoal/**', 'peer/**', 'a/*.env'])
    await expect(match('a', pattern)).rejects.toMatchObject({
      code: 'CONFIG_INVALID',
      message: expect.stringContaining(`"${pattern}"`),
    })
})

test('a mesh key in or above the working directory hides no other file, but one in a folder beside it does', async () => {
  using folder = new PackageFolder()
  for (const key of ['mesh.key', 'app/mesh.key', 'ap/mesh.key']) folder.write(key, 'ab'.repeat(32))
  // The name `ap` is a prefix of the working directory's.
  for (const path of ['app/a.txt', 'app/data/b.txt', 'shared/c.txt', 'ap/d.txt', 'ap/deep/e.txt'])
    folder.write(path, 'text')
  const match = async (pattern: string): Promise<string[]> =>
    (await matchingFiles([pattern], join(folder.directory, 'app')))
      .map(({ path }) => relative(folder.directory, path))
      .sort()

  expect(await match('*')).toEqual(['app/a.txt', 'app/data/b.txt'])
  expect(await match('../**/*.txt')).toEqual(['app/a.txt', 'app/data/b.txt', 'shared/c.txt'])

  // These files have only the root in common with the working directory.
  using far = new PackageFolder()
  const path = far.write('f.txt', 'text')
  expect(await matchingFiles([join(far.directory, '*.txt')], '/elsewhere')).toMatchObject([{ path }])
})

test('dependencies are resolved transitively, but not into Shoal or workspace packages', () => {
  using folder = new PackageFolder()
  const at = (name: string): string => join(realpathSync(folder.directory), 'node_modules', name)
  const declared = {
    dependencies: { b: '*', mine: '*', absent: '*' },
    peerDependencies: { shoal: '*', c: '*' },
    devDependencies: { d: '*' },
  }
  folder.install('a', declared, {})
  folder.install('a/node_modules/b', { dependencies: { a: '*' }, optionalDependencies: [] }, {})
  for (const name of ['b', 'c', 'd', '.pnpm/node_modules/hoisted']) folder.install(name, {}, {})
  folder.write('mine/package.json', '{}')
  symlinkSync('../mine', at('mine'))
  symlinkSync(SHOAL_ROOT, at('shoal'))
  const find = (...named: string[]): ReturnType<typeof installedPackages> =>
    installedPackages({ imported: new Map([[at('a'), 'a']]), named, folders: [at('..')] })

  expect(find().packages.map(({ root }) => root)).toEqual(['a', 'a/node_modules/b', 'c'].map(at))
  expect(find().shoal).toEqual([at('shoal')])
  expect(find('hoisted').links).toEqual([['/node_modules/hoisted', at('.pnpm/node_modules/hoisted')]])
  expect(() => find('absent')).toThrow('runtimeEnv.packages: "absent" is not installed')
  expect(() => find('mine')).toThrow('your own folder')
})
