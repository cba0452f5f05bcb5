# Sets up a cluster with gateways, backups and alarms. A second run changes nothing.
#
#   ansible-playbook -i inventory.ini cluster.yml -e node_package=ddbnode_….deb -e gateway_package=ddbnode-gateway_….deb
#
# The optional variables are memory, repository, webhook and webhook_format. The repository is a share that the user ddbnode may write to.
# Afterwards, take /etc/ddbnode/admin.password and /root/backup.key from the first node.

- name: Install the packages
  hosts: nodes:gateways
  become: true
  gather_facts: false
  vars:
    packages: "{{ ([gateway_package] if 'gateways' in group_names else []) + ([node_package] if 'nodes' in group_names else []) }}"
  tasks:
    - name: Copy them
      ansible.builtin.copy:
        src: "{{ item }}"
        dest: /root/
        mode: "0644"
      loop: "{{ packages }}"

    - name: Install them
      ansible.builtin.apt:
        deb: /root/{{ item | basename }}
        install_recommends: false
      loop: "{{ packages }}"

- name: Create the cluster
  hosts: nodes[0]
  become: true
  gather_facts: false
  tasks:
    - name: Set up the first node
      ansible.builtin.command: ddbnode init --listen {{ inventory_hostname }}:7001 {{ '--memory ' + memory if memory is defined else '' }} --if-needed --json
      register: result
      changed_when: (result.stdout | from_json).changed
      no_log: true

# A token is short-lived, and is no lasting change.
- name: Add the gateways
  hosts: gateways
  become: true
  gather_facts: false
  tasks:
    - name: Create a token
      ansible.builtin.command: ddbnode token create --gateway --ttl 10m --json
      delegate_to: "{{ groups.nodes[0] }}"
      register: token
      changed_when: false
      no_log: true

    - name: Join
      ansible.builtin.command:
        cmd: ddbnode join - --gateway --if-needed --json
        stdin: "{{ (token.stdout | from_json).token }}"
      register: result
      changed_when: (result.stdout | from_json).changed

- name: Add the other nodes
  hosts: nodes[1:]
  become: true
  gather_facts: false
  serial: 1
  tasks:
    - name: Create a token
      ansible.builtin.command: ddbnode token create --ttl 10m --json
      delegate_to: "{{ groups.nodes[0] }}"
      register: token
      changed_when: false
      no_log: true

    - name: Join
      ansible.builtin.command:
        cmd: ddbnode join - --listen {{ inventory_hostname }}:7001 {{ '--memory ' + memory if memory is defined else '' }} --if-needed --json
        stdin: "{{ (token.stdout | from_json).token }}"
      register: result
      changed_when: (result.stdout | from_json).changed

- name: Configure the cluster
  hosts: nodes[0]
  become: true
  gather_facts: false
  tasks:
    - name: Set an option
      ansible.builtin.command: ddbnode config set database.options.max_allowed_packet 64M --json
      register: result
      changed_when: (result.stdout | from_json).changed

    - name: Turn on backups
      ansible.builtin.command: ddbnode backup enable --repository {{ repository | quote }} --key-file /root/backup.key --if-needed --json
      register: result
      changed_when: (result.stdout | from_json).changed
      when: repository is defined

    - name: Turn on alarms
      when: webhook is defined
      block:
        - name: Store the address
          ansible.builtin.copy:
            content: "{{ webhook }}"
            dest: /root/webhook
            mode: "0600"

        - name: Give it to the cluster
          ansible.builtin.command: ddbnode alarms enable --webhook /root/webhook --format {{ webhook_format | default('json') }} --json
          register: result
          changed_when: (result.stdout | from_json).changed
