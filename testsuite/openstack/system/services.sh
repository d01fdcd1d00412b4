# Creates the databases and starts the services. The file ready appears when they can be used. The file failed gets the name
# of each step that fails and of each service that ends; log/NAME.log has its output.
set -euo pipefail
export PYTHONPATH=/state/system EVENTLET_NO_GREENDNS=yes OPENBLAS_NUM_THREADS=1
cd /state
mkdir log groups

# Each job has a process group of its own, by which a service is paused with its workers.
set -m
start() {
	("${@:2}" >"log/$1.log" 2>&1 || true; echo "$1" >>failed) &
	echo $! >"groups/$1"
}
step() {
	"${@:2}" >>"log/$1.log" 2>&1 || { echo "$1" >>failed; exit 1; }
	echo "${SECONDS}s ${*:2:3}"
}
listens() {
	echo "${SECONDS}s waiting for port $1"
	until (: <>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; do sleep 0.5; done
}
entry() { python3 -c "import sys; sys.argv[0] = '$1'; from $2 import main; sys.exit(main())" "${@:3}"; }
wsgi() { uwsgi-core --plugin python311 --http-socket "127.0.0.1:$1" --wsgi-file "$2" --enable-threads --need-app --add-header 'Connection: close' -b 32768; }

for service in keystone glance placement nova neutron octavia cinder; do
	mkdir -p "/etc/$service" "$service"
	sed -e "s/SERVICE/$service/g" -e "s/PAGE_SIZE/$PAGE_SIZE/" -e '/^AUTH$/{r system/conf/auth.conf' -e 'd}' \
		system/conf/{common,"$service"}.conf >"/etc/$service/$service.conf"
done
cp /etc/glance/glance.conf /etc/glance/glance-api.conf
cp /usr/share/glance-common/{glance-api-paste.ini,schema-image.json} /etc/glance/
for service in nova neutron cinder; do cp "/usr/share/$service-common/api-paste.ini" "/etc/$service/"; done
mkdir system/standins-1.dist-info
printf 'Metadata-Version: 2.1\nName: standins\nVersion: 1\n' >system/standins-1.dist-info/METADATA
printf '[neutron.ml2.mechanism_drivers]\nstandin = standins:Binder\n[octavia.network.drivers]\nstandin = standins:VipOnly\n' \
	>system/standins-1.dist-info/entry_points.txt

step databases mariadb-install-db --no-defaults --datadir=/state/db --user=root --skip-test-db --force
start mariadb mariadbd --no-defaults --datadir=/state/db --user=root --socket=/tmp/db.sock --bind-address=127.0.0.1 --skip-grant-tables \
	--innodb-flush-log-at-trx-commit=0 --innodb-file-per-table=0 --innodb-log-file-size=16M --debug-no-sync --max-connections=500
start rabbitmq env RABBITMQ_MNESIA_BASE=/state/rabbit RABBITMQ_LOGS=- RABBITMQ_NODE_IP_ADDRESS=127.0.0.1 RABBITMQ_NODENAME=rabbit@localhost \
	RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none' /usr/lib/rabbitmq/bin/rabbitmq-server
listens 3306
step databases mariadb --no-defaults -S /tmp/db.sock \
	-e "$(printf 'create database %s character set utf8;' keystone glance placement nova nova_api nova_cell0 neutron octavia cinder)"

step setup keystone-manage db_sync
step setup keystone-manage fernet_setup --keystone-user root --keystone-group root
step setup keystone-manage credential_setup --keystone-user root --keystone-group root
step setup keystone-manage bootstrap --bootstrap-password ichor --bootstrap-region-id one --bootstrap-{public,internal}-url=http://127.0.0.1:5000/v3
step setup glance-manage db_sync
step setup placement-manage db sync
step setup nova-manage api_db sync
step setup nova-manage cell_v2 map_cell0
step setup nova-manage cell_v2 create_cell --name cell1
step setup nova-manage db sync
step setup neutron-db-manage --config-file /etc/neutron/neutron.conf upgrade heads
step setup octavia-db-manage --config-file /etc/octavia/octavia.conf upgrade head
step setup openssl req -x509 -newkey rsa:2048 -passout pass:ichor -subj /CN=octavia -days 3650 -keyout octavia/ca.key -out octavia/ca.pem
step setup cinder-manage db sync

start keystone wsgi 5000 /usr/bin/keystone-wsgi-public
start placement wsgi 8778 /usr/bin/placement-api
listens 5000
step seed python3 system/seed.py catalog
listens 5672
start glance entry glance-api glance.cmd.api
start neutron neutron-server --config-file /etc/neutron/neutron.conf
start nova-conductor entry nova-conductor nova.cmd.conductor
start nova-scheduler entry nova-scheduler nova.cmd.scheduler
start nova-api entry nova-api nova.cmd.api
start octavia-api wsgi 9876 /usr/bin/octavia-wsgi
start octavia-worker octavia-worker --config-file /etc/octavia/octavia.conf
start cinder-api entry cinder-api cinder.cmd.api
start cinder-scheduler entry cinder-scheduler cinder.cmd.scheduler
start cinder-volume entry cinder-volume cinder.cmd.volume
for i in $(seq "$HOSTS"); do
	printf '[DEFAULT]\nhost = host%s\n[api_database]\nconnection =\n' "$i" >"/etc/nova/host$i.conf"
	start "nova-compute-$i" entry nova-compute nova.cmd.compute --config-file /etc/nova/nova.conf --config-file "/etc/nova/host$i.conf"
done
for port in 9292 9696 8774 9876 8776; do listens $port; done
step seed python3 system/seed.py hosts "$HOSTS"
step seed python3 system/seed.py offers
step seed python3 system/seed.py backends
: >ready
sleep infinity
