/**
 * Publishes ports as a container engine's proxy does: it accepts a connection even if the container is down, and then closes it.
 * Arguments: a hosts file, and rules of the form `name:address:port:container port`.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'

const [hostsFile, ...rules] = process.argv.slice(2)

for (const rule of rules) {
  const [name, address, port, containerPort] = rule.split(':')
  const server = createServer(socket => {
    const lines = readFileSync(hostsFile!, 'utf8').split('\n')
    const host = lines.find(line => line.endsWith(` ${name}`))?.split(' ')[0]
    if (host === undefined) socket.destroy()
    else pipeline(socket, connect(Number(containerPort), host), socket, () => {})
  })
  await once(server.listen(Number(port), address), 'listening')
}
console.log('listening')
