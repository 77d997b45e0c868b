/** Runs each read, and prints the lines that compare.ts expects. */
export async function printReads(reads) {
  for (const [name, read] of Object.entries(reads)) {
    try {
      const result = JSON.stringify(await read(), (_, value) =>
        typeof value === 'bigint' ? `${value}n` : value,
      )
      console.log(`${name}\t${result}`)
    } catch (error) {
      console.log(`${name}\tFAILED ${JSON.stringify([error.cause?.message, error.message])}`)
    }
  }
}
