// Development server: rebuilds the console on each load and proxies other requests to leatd.
// SPDX-License-Identifier: Apache-2.0
import http from 'node:http'
import { URL } from 'node:url'

/** Proxies a request, with Host and Origin rewritten as if leatd had served the page. */
function pass(leatd, request, response) {
  const headers = { ...request.headers, host: leatd.host }
  if (headers.origin) headers.origin = leatd.origin
  const asked = http.request(new URL(request.url, leatd), { method: request.method, headers })
  asked.on('response', (answer) => {
    response.writeHead(answer.statusCode, answer.headers)
    answer.pipe(response)
  })
  asked.on('error', (error) => response.writeHead(502).end(`${leatd}: ${error.message}`))
  response.on('close', () => asked.destroy())
  request.pipe(asked)
}

export async function serve(esbuild, options, page, address = 'http://127.0.0.1:8222') {
  const leatd = new URL(address)
  const context = await esbuild.context({
    ...options,
    outdir: 'build',
    write: false,
    sourcemap: 'inline',
  })
  const server = http.createServer(async (request, response) => {
    const name = request.url.slice(1)
    if (name === '') {
      response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' }).end(page)
    } else if (name === 'main.js' || name === 'main.css') {
      const { outputFiles } = await context.rebuild()
      const file = outputFiles.find(({ path }) => path.endsWith(name))
      response.writeHead(200, {
        'content-type': name.endsWith('js') ? 'text/javascript' : 'text/css',
      })
      response.end(file.contents)
    } else {
      pass(leatd, request, response)
    }
  })
  server.listen(8223, '127.0.0.1', () => console.log(`http://127.0.0.1:8223/, data from ${leatd}`))
}
