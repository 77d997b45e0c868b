import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { importedPackages } from '../../../scripts/package/imports.ts'
import { CHECKOUT } from '../../support/package/tested-package.ts'

const { packages } = JSON.parse(readFileSync(join(CHECKOUT, 'package-lock.json'), 'utf8'))

test('an install with --omit=dev has what the sources import, in the versions that are bundled', () => {
  const { dependencies, optionalDependencies, devDependencies } = packages['']
  const imported = importedPackages(
    globSync('{src,bin}/**/*.{ts,js,cjs}', { cwd: CHECKOUT }).map(file => join(CHECKOUT, file)),
  )
  const bundled = imported.filter(name => !(name in dependencies || name in optionalDependencies))
  expect(packages['tools/runtime'].dependencies).toEqual(Object.fromEntries(bundled.map(name => [name, '*'])))
  for (const name of bundled) {
    const { version, dev = false } = packages[`node_modules/${name}`]
    expect({ name, version, dev }).toEqual({
      name,
      version: devDependencies[name].split('@').at(-1),
      dev: false,
    })
  }
})
