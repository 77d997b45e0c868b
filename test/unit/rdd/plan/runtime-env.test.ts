import { expect, onTestFinished, test, vi } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { decryptVariables, encryptVariables } from '../../../../src/node/jobs/encrypted-variables.ts'

test("local tasks see envVars, and the driver's environment is unchanged afterwards", async () => {
  await using mesh = createLocal({ runtimeEnv: { envVars: { SHOAL_TEST_RATE: '19' } } })
  const rates = mesh.range(2).map(() => process.env.SHOAL_TEST_RATE)
  expect(await Promise.all([rates.collect(), rates.collect()])).toEqual([
    ['19', '19'],
    ['19', '19'],
  ])
  expect(process.env).not.toHaveProperty('SHOAL_TEST_RATE')
})

test("local contexts that run at once do not see each other's values", async () => {
  const ratesOf = async (rate: string): Promise<unknown[]> => {
    await using mesh = createLocal({ runtimeEnv: { envVars: { SHOAL_TEST_RATE: rate } } })
    return await mesh
      .range(0, 2, 1, 2)
      .mapAsync(async () => {
        await new Promise(resolve => void setImmediate(resolve))
        return process.env.SHOAL_TEST_RATE
      })
      .collect()
  }
  expect(await Promise.all([ratesOf('7'), ratesOf('19')])).toEqual([
    ['7', '7'],
    ['19', '19'],
  ])
  expect(process.env).not.toHaveProperty('SHOAL_TEST_RATE')
})

test('local tasks find a variable absent whose value is undefined', async () => {
  vi.stubEnv('SHOAL_TEST_RATE', '19')
  onTestFinished(() => void vi.unstubAllEnvs())
  await using mesh = createLocal({ runtimeEnv: { envVars: { SHOAL_TEST_RATE: undefined } } })
  expect(
    await mesh
      .range(1)
      .map(() => process.env.SHOAL_TEST_RATE ?? 'absent')
      .first(),
  ).toBe('absent')
  expect(process.env.SHOAL_TEST_RATE).toBe('19')
})

test.each([
  [{ envVars: { RATE: 19 } }, 'runtimeEnv.envVars.RATE must be a string'],
  [{ envVars: ['TOKEN'] }, 'runtimeEnv.envVars must be an object'],
  [{ envVars: { 'A=B': '' } }, 'contains "="'],
  [{ envVars: { LARGE: 'x'.repeat(200_000) } }, 'the limit is 131072'],
  [{ files: 'models/**' }, 'runtimeEnv.files must be an array'],
  [{ modules: 'all' }, "runtimeEnv.modules must be 'auto' or 'import'"],
])('an invalid runtimeEnv is rejected (%#)', (runtimeEnv, message) => {
  expect(() => createLocal({ runtimeEnv })).toThrow(message)
})

test('encrypted variables can be decrypted only with their own key', () => {
  const plain = { timeZone: 'UTC', variables: { TOKEN: 'geheim-ß' } }
  const { runtimeEnv, variablesKey } = encryptVariables(plain)
  expect(runtimeEnv).not.toHaveProperty('variables')
  expect(decryptVariables(runtimeEnv, variablesKey)).toEqual(plain)
  for (const other of [undefined, encryptVariables(plain).variablesKey])
    expect(() => decryptVariables(runtimeEnv, other)).toThrow('cannot be decrypted')
})
