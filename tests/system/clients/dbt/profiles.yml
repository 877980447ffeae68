shop:
  target: test
  outputs:
    test:
      type: postgres
      host: 127.0.0.1
      port: "{{ env_var('PORT') | int }}"
      dbname: "{{ env_var('DATABASE') }}"
      user: postgres
      password: ""
      schema: public
