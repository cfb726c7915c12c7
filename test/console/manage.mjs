// Runs administrative tasks in Chromium: manage.mjs URL SLOWER [SCREENSHOT DIRECTORY].
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict'
import { button, faults, forgive, go, isFounded, look, page, run, see, url } from './browser.mjs'

const dialog = page.getByRole('dialog').last()
const link = (name) => page.getByRole('link', { name, exact: true })
const row = (name) => page.getByRole('row', { name })
const fact = (name) => page.locator(`dt:text-is("${name}") + dd`)
const press = (name) => dialog.getByRole('button', { name, exact: true }).click()

const placed = isFounded ? { Replicas: '1' } : {}

/** Fills in the dialog's inputs and selects, by their labels. */
async function fill(fields) {
  for (const [label, value] of Object.entries(fields)) {
    const field = dialog.getByLabel(new RegExp(`^${label}`)).first()
    const isSelect = await field.evaluate((element) => element.tagName === 'SELECT')
    await (isSelect ? field.selectOption(value) : field.fill(value))
  }
}

/** Opens a dialog, fills it in, and waits until it has closed. */
async function act(opener, fields, verb) {
  await page.getByRole('button', { name: opener, exact: true }).click()
  await fill(fields)
  await press(verb)
  await dialog.waitFor({ state: 'detached' })
}

/** Sends a request beside the page, with Basic authentication. */
async function post(path, body) {
  const Authorization = `Basic ${Buffer.from('admin:pä:ss').toString('base64')}`
  const headers = { Authorization, 'Content-Type': 'application/json' }
  const answer = await globalThis.fetch(url + path, { method: 'POST', body, headers })
  assert.equal(answer.status, 200, await answer.text())
}

async function logIn(user, password) {
  await page.getByLabel('User name').fill(user)
  await page.getByLabel('Password').fill(password)
  await button('Log in').click()
}

async function login() {
  await go('')
  await logIn('admin', 'wrong')
  await see('The user name or the password is incorrect.')
  await look('login')
  await logIn('admin', 'pä:ss')
  await see('2 groups have no active consumers')
  await link('Show the groups').click()
  await link('stale').waitFor()
  assert.equal(await page.locator('tbody tr').count(), 2)
  forgive(401)
}

async function groups() {
  await link('stale').click()
  await button('Delete group…').click()
  await see('its offsets in 1 partition of orders will be deleted')
  await fill({ Type: 'stale' })
  await press('Delete stale')
  await see('5 groups')
  for (const name of ['Consumer', 'Share', 'Streams']) {
    await go(`#/groups/${name}`)
    await page.getByRole('heading', { name, exact: true }).waitFor()
    await row(/127\.0\.0\.1 (none|orders: 0, 1|subtopology 0: 0, 1) m$/).waitFor()
  }
  await go('#/groups/billing')
  await row(/till-1 127\.0\.0\.1 orders: 0, 1/).waitFor()
  await look('members')
  await button('Delete group…').click()
  await fill({ Type: 'billing' })
  await press('Delete billing')
  await see('The group has active members.')
  await press('Cancel')
}

async function search() {
  await go('#/topics/orders')
  await see('{"id":99}')
  await page.getByRole('combobox', { name: 'Where' }).fill('oslo')
  await page.keyboard.press('Enter')
  await button('Search for the text oslo').click()
  await see('25 matches')
  assert.equal(await page.getByLabel('Search').inputValue(), 'oslo')
  forgive(400)
}

async function topics() {
  await go('#/topics/orders/settings')
  await row(/^segment\.bytes 1 GiB/).waitFor()
  assert.ok(await row(/^preallocate/).isHidden())
  await page.getByText('settings that have no effect in Leat').click()
  await row(/^preallocate false/).waitFor()
  await row(/^local\.retention\.bytes same as retention\.bytes/).waitFor()
  await row(/^flush\.ms unlimited/).waitFor()
  await button('Edit retention.ms…').click()
  await fill({ Value: '36' })
  await press('Save')
  await see('"36" is not a valid value')
  await fill({ Value: '1.5 days' })
  await see('Records older than 36 hours will be deleted.')
  await look('settings')
  await press('Save')
  await row(/^retention\.ms 36 hours this topic/).waitFor()
  await go('#/topics/orders/partitions')
  await act('Add partitions…', { 'New total': '3' }, 'Add partitions')
  await link('2').waitFor()
  await button('Delete records…').click()
  await fill({ Records: 'offset', Partition: '1', Offset: '10', Type: 'orders' })
  await look('trim')
  await press('Delete 10 records')
  await row(/^1 10 50 40 /).waitFor()
  await row(/^0 0 50 50 /).waitFor()
  await go('#/topics')
  await act('New topic…', { Name: 'Prices', 'Cleanup policy': 'compact', 'Retention size': '2 GB' },
    'Create')
  await link('Settings').click()
  await row(/^retention\.bytes 2 GB this topic/).waitFor()
  await button('Edit cleanup.policy…').click()
  await dialog.getByLabel('Use the default (delete)').check()
  await press('Save')
  await row(/^cleanup\.policy delete default/).waitFor()
  await go('#/topics')
  await link('Prices').waitFor()
  assert.deepEqual(await page.locator('tbody a').allInnerTexts(), ['orders', 'Prices'])
}

async function streams() {
  await go('#/streams')
  await act('New stream…',
    { Name: 'KEPT', Subjects: 'kept.>', 'Maximum age': '365 days', ...placed }, 'Create')
  await button('Edit…').click()
  await fill({ Subjects: 'kept.> more.*', 'Maximum size': '1 GiB' })
  await see('The oldest messages above 1 GiB will be deleted.')
  await look('stream-edit')
  await press('Save')
  await see('Changed stream KEPT')
  await go('#/streams')
  await act('New stream…', { Name: 'MAIL', Subjects: 'mail.>', ...placed }, 'Create')
  for (const to of ['ann', 'bob', 'ann', 'cy'])
    await post(`api/v1/publish/nats?subject=mail.${to}&wait=1`, `{"to":"${to}","lines":3}`)
  await go('#/streams')
  await row(/^MAIL 4 /).waitFor()
  await look('streams')
  await link('MAIL').click()
  await row(/^4 .* mail\.cy to cy/).waitFor()
  assert.deepEqual(await page.locator('tbody a').allInnerTexts(), ['4', '3', '2', '1'])
  await look('stream')
  await link('4').click()
  await act('Delete…', {}, 'Delete')
  await link('Consumers').click()
  await act('New consumer…', { Name: 'worker', 'Filter subjects': 'mail.ann' }, 'Create')
  await fact('Unprocessed').getByText('2').waitFor()
  await act('Edit…', { 'Ack wait': '2 min' }, 'Save')
  await fact('Ack wait').getByText('2 minutes').waitFor()
  await look('consumer')
  await act('Delete consumer…', { Type: 'worker' }, 'Delete worker')
  await see('The stream has no consumers')
  await act('Purge…', { Subject: 'mail.ann', Type: 'MAIL' }, 'Purge MAIL')
  await see('Purged 2 messages from MAIL')
  await act('Delete stream…', { Type: 'MAIL' }, 'Delete MAIL')
  await link('MAIL').waitFor({ state: 'detached' })
  forgive(400) // The page asked for the deleted last message.
  // In a cluster, an intruder's subscription to $JS.> on another node would look like a link.
  await post('api/v1/jetstream/alter?api=STREAM.CREATE.COPY', JSON.stringify({
    name: 'COPY', sources: [{ name: 'KEPT' }, { name: 'FAR', external: { api: 'site.API' } }],
  }))
  await go('#/streams/COPY')
  await row('KEPT 0 it has copied all messages').waitFor()
  await row(/^FAR at site\.API unknown no leaf node connection.* Next: check/).waitFor()
  await look('stream-origins')
  assert.deepEqual(faults, [])
  await act('Delete stream…', { Type: 'COPY' }, 'Delete COPY')
  await link('KEPT').waitFor()
  forgive(400) // The page may poll its stream while a cluster deletes it.
}

async function subscribe() {
  await go('#/subscribe')
  await button('Subscribe').waitFor() // Until then, the previous page has the fields.
  await page.getByLabel('Subject').fill('sensors.*')
  await button('Subscribe').click()
  await see('Subscribed to sensors.*')
  await post('api/v1/publish/nats?subject=sensors.roof&headers=unit:C', '{"temperature":21.5}')
  await row(/sensors\.roof .*21\.5/).waitFor()
  await look('subscribe')
  await page.locator('tbody button').click()
  await fact('unit').getByText('C').waitFor()
  await press('Close')
  await button('Stop').click()
  await see('Stopped.')
  await go('#/topics/orders')
  await see('publish to kafka.orders, subscribe to kafka.orders.*')
  await go('#/subscribe?subject=kafka.orders')
  await see('This subject only takes records for the topic orders.')
  await link('kafka.orders.*').click()
  await see('Subscribed to kafka.orders.*')
}

async function schemas() {
  const fields = [{ name: 'sku', type: 'string' }, { name: 'cents', type: 'long', default: 0 }]
  const record = (some) => JSON.stringify({ type: 'record', name: 'Price', fields: some })
  await go('#/schemas')
  await act('New schema…', { Subject: 'Prices-value', Definition: record([fields[0]]) },
    'Register')
  await see('Avro, version 1')
  await button('New version…').click()
  await fill({ Definition: record([{ name: 'sku', type: 'long' }]) })
  await press('Register')
  await dialog.getByRole('alert').getByText(/incompatible/).waitFor()
  forgive(409)
  await look('register')
  await fill({ Definition: record(fields) })
  await press('Register')
  await see('Avro, version 2')
  await page.getByLabel('Compare with').selectOption('1')
  await see('From version 1 to 2: 5 lines added, 0 lines removed.')
  await act('Change compatibility…', { Level: 'FULL' }, 'Save')
  await see('Compatibility: FULL.')
  await look('schema')
}

/** Publishes JSON, which the newest schema of the topic encodes. */
async function encode() {
  await go('#/publish?topic=Prices')
  await page.getByLabel('Schema').getByText('version 2').waitFor({ state: 'attached' })
  await page.getByLabel('Value').last().fill('{"sku": "A", "cents": "many"}')
  await act('Publish… Ctrl ↵', {}, 'Publish')
  await see('The JSON does not match the schema')
  await page.getByLabel('Value').last().fill('{"sku": "A", "cents": 9007199254740993}')
  await act('Publish… Ctrl ↵', {}, 'Publish')
  await link('Record 0').click()
  await see('Prices-value, version 2')
  await link('Resend…').click()
  await button('Edit it as JSON').click()
  assert.match(await page.getByLabel('Value').last().inputValue(), /9007199254740993/)
  await act('Publish… Ctrl ↵', {}, 'Publish')
  await link('Record 1').click()
  await see('Prices-value, version 2')
}

async function statement(sql) {
  await go('#/sql')
  await page.getByLabel('Query').fill(sql)
  await button('Run').click()
}

async function queries() {
  await statement('CREATE MATERIALIZED VIEW revenue AS ' +
    'SELECT shop, sum(total) AS total FROM orders GROUP BY shop')
  await see('Created materialized view revenue.')
  await link('Open the query').click()
  await page.getByRole('img', { name: 'total by shop, 4 bars' }).waitFor()
  await post('api/v1/publish?topic=orders', '{"shop":"Bern","total":700}')
  await page.getByRole('img', { name: 'total by shop, 5 bars' }).waitFor()
  await look('query')
  await statement('CREATE MATERIALIZED VIEW hourly AS SELECT shop, window_start, count(*) AS n ' +
    "FROM TUMBLE(orders, _timestamp, INTERVAL '1' HOUR) GROUP BY shop, window_start EMIT CHANGES")
  await link('Open the query').click()
  await page.getByRole('img', { name: /^n over time, \d+ points/ }).waitFor()
  await page.locator('.legend').getByRole('button', { name: 'Oslo' }).click()
  await look('windows')
  await go('#/queries')
  await page.getByRole('link', { name: /^billing ?group, / }).waitFor()
  await button('Pause revenue').click()
  await row(/^revenue paused/).waitFor()
  await button('Resume revenue').click()
  await row(/^revenue running/).waitFor()
  await look('queries')
}

async function drops() {
  await statement('-- no longer needed\nDROP MATERIALIZED VIEW revenue;')
  await see('the topic revenue with all its records')
  await fill({ Type: 'revenue' })
  await press('Drop revenue')
  await see(/^Dropped .*revenue/)
  await go('#/queries/hourly')
  await act('Drop…', { Type: 'hourly' }, 'Drop hourly')
  await see(/^Dropped .*hourly/)
}

/** A group commits 50 records every 5 seconds, and the page samples it twice as often. */
async function rates() {
  await go('#/log')
  await page.reload() // The page would still show its measurement of the real group.
  await page.getByRole('heading', { name: /^Log/ }).waitFor()
  const start = Date.now()
  let polls = 0
  const answer = async (route) => {
    if (!route.request().postData().includes('sum(committed)')) return route.continue()
    await page.clock.setFixedTime(start + 2500 * ++polls)
    const committed = 50 * (polls >> 1)
    const body = JSON.stringify({ name: 'billing', topic: 'orders', committed, partitions: 9 })
    await route.fulfill({ body })
  }
  await page.route('**/api/v1/sql', answer)
  await go('#/queries')
  const group = page.getByRole('link', { name: /^billing ?group, [\d.]+\/s/ })
  assert.match(await group.textContent({ timeout: 60000 }), /group, 10\/s$/)
  await page.unroute('**/api/v1/sql', answer)
  await page.clock.setSystemTime(Date.now())
}

async function users() {
  await go('#/users')
  for (const name of ['Zoe', 'temp'])
    await act('New user…', { Name: name, Password: 'first' }, 'Create')
  await act('Change the password of Zoe…', { Password: 'second' }, 'Change password')
  await act('Delete user temp…', { Type: 'temp' }, 'Delete temp')
  await row(/^temp/).waitFor({ state: 'detached' })
  await act('New ACL…', { User: 'Zoe', 'Resource name': 'Prices' }, 'Create')
  await button('New ACL…').click()
  await fill({ User: 'Zoe', 'Resource name': 'ord', Match: 'prefix' })
  await dialog.getByLabel('write').check()
  await look('acl')
  await press('Create')
  await see('may read and write every topic whose name starts with ord')
  await act('Remove: Zoe may read Prices…', {}, 'Delete')
  await see('Deleted 1 ACL')
  await look('users')
  await button('Log out').click()
  await logIn('Zoe', 'second')
  await button('Log out').waitFor()
  await go('#/topics')
  await see('1 topic')
  for (const place of ['#/', '#/users', '#/connections', '#/log']) {
    await go(place)
    await see('the right to describe the cluster')
    assert.doesNotMatch(await page.innerText('main'), /No problems|Disk free|no users|No warnings/)
  }
  await go('#/topics/orders/partitions')
  await button('Add partitions…').click()
  await press('Add partitions')
  await dialog.getByRole('alert').getByText(/authoriz/i).waitFor()
  forgive(401)
}

async function masks() {
  await go('#/users')
  await logIn('admin', 'pä:ss')
  await row(/^support ana .* pay\* card shows its last 4 characters "a=b" is replaced by “x”/)
    .waitFor()
  await button('Edit mask support…').click()
  await look('mask')
  await fill({ Rules: 'card=shred' })
  await press('Save')
  await dialog.getByRole('alert').waitFor()
  await fill({ Rules: 'card=last:2\n\nname=const:a, b\n' })
  await press('Save')
  await row(/^support ana .* card shows its last 2 characters name is replaced by “a, b” key is/)
    .waitFor()
  for (const Name of ['audit', 'temp'])
    await act('New mask…', { Name, Topic: 'orders', Rules: 'buyer=null' }, 'Create')
  for (const User of ['bob', 'eve']) await act('Add user to mask audit…', { User }, 'Add')
  await row(/^bob may describe orders/).waitFor()
  await act('New ACL…', { User: 'bob', 'Resource name': 'orders' }, 'Create')
  await page.getByRole('textbox', { name: 'User' }).fill('bob')
  await page.getByRole('textbox', { name: 'named' }).fill('orders')
  await row(/^bob may .*read.* orders/).waitFor()
  await button('Check').click()
  await see(/^Yes: /)
  await act('Remove: bob may read orders…', {}, 'Delete')
  await see('Yes: only through a mask, which hides some fields.')
  await act('Remove eve from mask audit…', {}, 'Remove')
  await act('Delete mask temp…', { Type: 'temp' }, 'Delete temp')
  await see('2 masks')
  await look('masks')
  forgive(400, 401)
}

async function logins() {
  await go('#/users')
  await row(/^admin password for NATS is/).waitFor()
  await row(/^kate password for Kafka and NATS is/).waitFor()
}

/** The topic wide has one record with 14 fields. */
async function fields() {
  await go('#/topics/wide')
  for (const width of [1280, 2600, 1000]) {
    await page.setViewportSize({ width, height: 800 })
    await page.waitForFunction(() => {
      const line = globalThis.document.querySelector('.fields')
      const bottom = line?.getBoundingClientRect().bottom
      const shown = [...(line?.children ?? [])]
        .filter((field) => field.getBoundingClientRect().top < bottom - 1).length
      const rest = line?.nextElementSibling
      return rest?.textContent === `+${14 - shown}` && rest.title.startsWith(`field${shown} `)
    })
  }
  await page.setViewportSize({ width: 1280, height: 800 })
  await look('fields')
}

async function tables() {
  await post('subjects/wide-key/versions', JSON.stringify({ schema: '"string"' }))
  await go('#/sql')
  const tables = page.getByRole('complementary', { name: 'Tables' })
  await tables.locator('summary', { hasText: '_schemas' }).waitFor()
  const names = await tables.locator('summary').allInnerTexts()
  assert.deepEqual(names.slice(0, 2), ['wide', '_schemas'])
  assert.deepEqual(await tables.locator('[open] > summary').allInnerTexts(), ['wide'])
}

/** Node 1 leads all 12 partitions of orders, of which it is the preferred leader of 4. */
async function leaders() {
  await go('#/cluster')
  await see('The cluster is healthy')
  await see(/^Node n1 leads 1\d of 1\d partitions\. .* leat cluster elect preferred\.$/)
  await look('leaders')
}

async function bucket() {
  await go('')
  await see('Object storage fails')
  await see(/^The bucket fails.*status 403/)
  assert.doesNotMatch(await page.innerText('main'), /damaged/)
}

async function cluster() {
  const partition = process.env.LEAT_PARTITION
  await go('#/cluster')
  await page.getByLabel('Node 7').getByText(/^127\.0\.0\.1:\d+, id 7, rack r7$/).waitFor()
  await see(/^Active controller \d+, outside Leat$/)
  await row(new RegExp(`^${partition} .*out of sync leader`)).waitFor()
  await see('0 of 1 new replica in sync')
  await see('Repair only advises')
  await look('cluster')
  await act(`Cancel the move of ${partition}…`, {}, 'Cancel the move')
  await act(`Move ${partition}…`, { 'Preferred leader': '1' }, 'Move')
}

async function devices() {
  await go('#/connections')
  await button('MQTT 1').click()
  await row(/^pump MQTT/).waitFor()
  assert.equal(await page.locator('tbody tr').count(), 1)
  await link('Devices').click()
  await row(/^<b> &c away since .* 3, full 0 2 never 3\.1\.1/).waitFor()
  await row(/^pump connected 0 1 1 1 h/).waitFor()
  await row('$share/g/t/0 1 1').waitFor()
  assert.equal(await fact('Retained messages').innerText(), '5')
  await look('devices')
  await button('Delete <b> &c…').click()
  await see('Its 2 subscriptions and 3 unacknowledged messages will be deleted.')
  await press('Delete')
  await page.getByRole('heading', { name: '231 sessions' }).waitFor()
  await link('Next page').click()
  await row(/^z229/).waitFor()
  await page.getByLabel('Account').fill('other')
  await see('No sessions in this account')
}

async function audit() {
  await go('')
  await logIn('admin', 'wrong')
  await see('The user name or the password is incorrect.')
  await logIn('admin', 'pä:ss')
  await link('Audit log').click()
  await row(/kate topic\.create orders api CreateTopics .* resource topic/).waitFor()
  await row(/kate offsets\.commit idle .* topic orders/).waitFor()
  await row(/ANONYMOUS refused api HTTP .* user admin/).waitFor()
  await look('audit')
  await page.getByLabel('Search the events').fill('<B>')
  await page.keyboard.press('Enter')
  await row(/orders/).first().waitFor({ state: 'detached' })
  await row(/kate user\.create <b>x api/).waitFor()
  assert.equal(await page.locator('tbody tr').count(), 1)
  forgive(401)
}

/** At node 2 of a cluster whose node 3 is dead. Node 1 coordinates the group. */
async function outage() {
  await go('')
  for (const text of ['1 partition has no leader', '1 node is down or fenced',
    '2 partitions are under-replicated', 'Node n2 of trio'])
    await see(text)
  await link('Cluster 3 issues').waitFor()
  await look('outage')
  await link('Show the cluster').first().click()
  await see('Outage: n3 is down; data of orders is unavailable')
  await page.getByLabel('Node n1').getByText('up', { exact: true }).waitFor()
  await go('#/groups/idle')
  await see('The group has no members')
  await act('Delete group…', { Type: 'idle' }, 'Delete idle')
  await go('#/topics/orders/partitions')
  await button('Delete records…').click()
  await fill({ Records: 'end', Type: 'orders' })
  await see('Nothing can be deleted in partition 2')
  process.kill(Number(process.env.LEAT_PID), 'SIGKILL') // node 1 dies after the preview
  await press('Delete 4 records')
  await see('Deleted 2 of 4 records. The deletion failed in partition 0')
  await see('Nothing can be deleted in partitions 0, 2')
  await page.keyboard.press('Escape')
  await go('#/groups')
  await see('The groups are unknown')
}

await run([login, groups, search, topics, streams, subscribe, schemas, encode, queries, rates,
  drops, users], [cluster, outage, masks, logins, fields, tables, leaders, bucket, devices, audit])
